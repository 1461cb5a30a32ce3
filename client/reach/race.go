package reach

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// entrant is an address in a race.
type entrant struct {
	address
	lead time.Duration // the head start of the entrant before it
}

// finish is the result of an entrant.
type finish struct {
	address
	conn net.Conn
	err  error
}

// race returns the first connection that is ready. list must not be empty.
func (d *Dialer) race(ctx context.Context, list []entrant) (net.Conn, address, error) {
	ctx, cancel := context.WithCancel(ctx)
	results := make(chan finish)
	running := 0
	defer func() {
		cancel()
		for range running {
			if f := <-results; f.err == nil {
				_ = f.conn.Close()
			}
		}
	}()
	var errs []error
	for (len(list) > 0 || running > 0) && ctx.Err() == nil {
		if len(list) > 0 {
			a := list[0].address
			list = list[1:]
			running++
			go func() {
				conn, err := d.open(ctx, a)
				results <- finish{a, conn, err}
			}()
		}
		var next <-chan time.Time
		if len(list) > 0 {
			next = time.After(list[0].lead)
		}
		for waiting := true; waiting; {
			select {
			case <-next:
				waiting = false
			case f := <-results:
				running--
				if f.err == nil {
					return f.conn, f.address, nil
				}
				errs = append(errs, fmt.Errorf("%s: %w", f.address, f.err))
				// A group keeps its head start while any of its addresses is still in the race.
				waiting = running > 0 && len(list) > 0 && list[0].lead > headStart
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, address{}, err
	}
	return nil, address{}, fmt.Errorf("%w: %w", ErrUnreachable, errors.Join(errs...))
}
