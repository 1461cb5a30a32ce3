package reach

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/holdfast-mqtt/holdfast/client/internal/disk"
)

// maxNetworks is how many networks are remembered. The one unused for longest is forgotten.
const maxNetworks = 32

// memory is the content of Config.File. It has no dates, so the clock does not matter.
type memory struct {
	Settings string     `json:"settings"` // Config.fingerprint
	Networks []*network `json:"networks"` // the last used first
}

// network is what was learned on one network.
type network struct {
	Name      string    `json:"name"`
	Good      address   `json:"good,omitzero"`   // where a server last accepted the client
	Group     []address `json:"group,omitempty"` // the dispatcher's last answer
	Heartbeat beat      `json:"heartbeat"`
}

func (m *memory) use(name string) *network {
	n := &network{Name: name}
	if i := slices.IndexFunc(m.Networks, func(n *network) bool { return n.Name == name }); i >= 0 {
		n = m.Networks[i]
		m.Networks = slices.Delete(m.Networks, i, i+1)
	}
	m.Networks = slices.Insert(m.Networks[:min(len(m.Networks), maxNetworks-1)], 0, n)
	return n
}

// load reads the file. All of it can be learned again, so a damaged one is only reported.
func (d *Dialer) load() {
	d.memory.Settings = d.cfg.fingerprint()
	if d.cfg.File == "" {
		return
	}
	var m memory
	text, err := os.ReadFile(d.cfg.File)
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			d.cfg.OnError(fmt.Errorf("start without %s: %w", d.cfg.File, err))
		}
		return
	}
	d.saved = string(text)
	d.memory.Networks = slices.DeleteFunc(m.Networks, func(n *network) bool { return n == nil })
	if m.Settings != d.memory.Settings { // the device must not go back to a server that it was taken from
		for _, n := range d.memory.Networks {
			n.Good, n.Group = address{}, nil
		}
	}
}

// save writes the file if its content has changed.
func (d *Dialer) save() {
	if d.cfg.File == "" {
		return
	}
	d.fileMu.Lock()
	defer d.fileMu.Unlock()
	d.mu.Lock()
	text, err := json.Marshal(&d.memory)
	d.mu.Unlock()
	if err == nil && string(text) != d.saved {
		err = disk.Write(d.cfg.File, text)
	}
	if err != nil {
		d.cfg.OnError(fmt.Errorf("remember the network: %w", err))
		return
	}
	d.saved = string(text)
}
