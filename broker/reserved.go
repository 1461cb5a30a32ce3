package broker

// Reservation keeps a Client Identifier for a part of the node, and gives its Session bounds of its own.
// Config.MaxSessionExpiry does not apply to it.
type Reservation struct {
	// Mark is the Connect.Mark of its owner. All other clients are refused with ErrNotAuthorized.
	Mark string
	// MaxQueuedMessages and MaxQueuedBytes replace those of Config. Both are 1 to 2^31-1.
	MaxQueuedMessages, MaxQueuedBytes int
}

// reservation returns the Reservation of a Client Identifier, if it has one.
func (a *App) reservation(clientID string) (r Reservation, ok bool) {
	if all := a.broker.cfg.Reserved; all != nil {
		r, ok = all[SessionKey{App: a.name, ClientID: clientID}]
	}
	return r, ok
}

// mailboxBounds returns the bounds of a client's mailbox.
func (a *App) mailboxBounds(clientID string) bounds {
	if r, ok := a.reservation(clientID); ok {
		return bounds{r.MaxQueuedMessages, r.MaxQueuedBytes}
	}
	return bounds{a.broker.cfg.MaxQueuedMessages, a.broker.cfg.MaxQueuedBytes}
}
