package placement

import "slices"

// Report is what a node says about its copies.
type Report struct {
	Version   uint64       `json:"version"`             // of the node's Table, read before the copies were looked at
	Copies    map[int]Copy `json:"copies,omitempty"`    // by group
	Sidelined bool         `json:"sidelined,omitempty"` // it should lead nothing: see Reach
}

// Copy is the state of a node's part in a Raft group.
type Copy struct {
	ID      CopyID `json:"id"`
	Lost    bool   `json:"lost,omitempty"`    // its files are gone
	Unfit   bool   `json:"unfit,omitempty"`   // it cannot write, and should not be given the leadership
	Stopped bool   `json:"stopped,omitempty"` // it is Unfit, and does not even store entries
	Term    uint64 `json:"term,omitempty"`
	Applied uint64 `json:"applied,omitempty"` // index in the Raft log

	// Leads says that it leads, has committed an entry in its term, and is sure that there is no later leader.
	Leads    bool     `json:"leads,omitempty"`
	Voters   []CopyID `json:"voters,omitempty"` // as far as this copy knows
	Learners []CopyID `json:"learners,omitempty"`
	// Ticket is good for one Order. It is 0 while an Order is carried out, and then a new number.
	Ticket uint64 `json:"ticket,omitempty"`
}

func (c Copy) includes(id CopyID) bool {
	return slices.Contains(c.Voters, id) || slices.Contains(c.Learners, id)
}

// Action is what an Order asks for.
type Action string

// The Actions.
const (
	Add      Action = "add" // as a learner
	Promote  Action = "promote"
	Remove   Action = "remove"
	HandOver Action = "hand-over"
)

// Order asks the leader of a group to do something about a copy.
type Order struct {
	Group  int    `json:"group"`
	Action Action `json:"action"`
	Copy   CopyID `json:"copy"`

	// What the Planner knew when it gave the Order.
	Leader  CopyID `json:"leader"`
	Version uint64 `json:"version"`
	Term    uint64 `json:"term"`
	Ticket  uint64 `json:"ticket"`
}

// Applies reports whether a node with the Table t and the copy c may carry out the Order: nothing has
// happened since it was given, and it leads towards t.
func (o Order) Applies(t *Table, c Copy) bool {
	current := c.Leads && o.Leader == c.ID && o.Version == t.Version && o.Term == c.Term && o.Ticket == c.Ticket && c.Ticket != 0
	if !current || o.Group < 0 || o.Group >= len(t.Groups) || o.Copy == c.ID {
		return false
	}
	wanted := slices.Contains(t.Groups[o.Group].Want, o.Copy)
	switch o.Action {
	case Add:
		return wanted && !c.includes(o.Copy)
	case Promote:
		return wanted && slices.Contains(c.Learners, o.Copy)
	case HandOver:
		return wanted && slices.Contains(c.Voters, o.Copy)
	case Remove:
		return !wanted && c.includes(o.Copy)
	}
	return false
}
