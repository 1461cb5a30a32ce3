package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

const clientsNotes = `Clients are sorted by App and Client Identifier. A PREFIX selects those whose Client Identifier begins with it.
A client is filling when its queue or mailbox is at least half full. Refusals are the latest since the node started.
A row without a Client Identifier stands for an address whose clients were refused something.
With --trace, it follows one client until Ctrl-C: what it sends, gets, acknowledges and is refused.

Examples:
  holdfast clients                          the first 100
  holdfast clients sensor-                  those whose Client Identifier begins with sensor-
  holdfast clients --state refused          who was refused something lately, and why
  holdfast clients --state filling          whose mailbox is filling up
  holdfast clients --trace phone-7          what happens to this client from now on
  holdfast clients --limit 0 --format json  all, one JSON object a line, as GET /v1/clients has them

Exit codes: 0 done, 1 the node does not answer or refuses, 2 wrong command line.
`

// clientStates lists the values of --state.
var clientStates = []string{"connected", "away", "filling", "refused"}

// clientsPage is the number of clients in one request.
const clientsPage = 1000

func runClients(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "clients", "clients [flags] [PREFIX | --trace CLIENT_ID]", clientsNotes)
	app := fs.String("app", "", "only clients of this `App`")
	state := fs.String("state", "", "only those that are "+strings.Join(clientStates, ", "))
	limit := fs.Int("limit", 100, "print at most this many; 0 prints all, as --trace does by default")
	trace := fs.Bool("trace", false, "print what happens to one client, as it happens")
	format := fs.String("format", "text", "text or json")
	api := fs.String("api", "http://"+config.Default().API, "`URL` of the node's API")
	code, done := parseArgs(fs, stdio, args, func() error {
		switch {
		case *trace && (fs.NArg() != 1 || fs.Arg(0) == "" || *state != ""):
			return errors.New("--trace takes one Client Identifier, and no --state")
		case fs.NArg() > 1:
			return errors.New("name at most one prefix of Client Identifiers")
		case *state != "" && !slices.Contains(clientStates, *state):
			return fmt.Errorf("--state %q is none of %s", *state, strings.Join(clientStates, ", "))
		case *limit < 0:
			return errors.New("--limit is 0 or more")
		case *format != "text" && *format != "json":
			return fmt.Errorf("--format %q is neither text nor json", *format)
		}
		return nil
	})
	if done {
		return code
	}
	tool, err := newAPITool(*api)
	if err != nil {
		return usageError(stdio, fs.Name(), err)
	}
	defer tool.Close()
	if *trace {
		if !fs.Changed("limit") {
			*limit = 0
		}
		err = tool.trace(ctx, stdio, *app, fs.Arg(0), *format, *limit)
	} else {
		err = tool.printClients(ctx, stdio, url.Values{"app": {*app}, "state": {*state}, "client_id": {fs.Arg(0)}}, *format, *limit)
	}
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	return exitOK
}

// printClients prints at most limit clients that match the query, or all if limit is 0.
func (t *apiTool) printClients(ctx context.Context, stdio Stdio, query url.Values, format string, limit int) error {
	write := writeClientLines
	if format == "text" {
		write = writeClientTable
	}
	more, err := t.clients(ctx, query, limit, func(page []center.Client) error {
		return write(stdio.Out, page)
	})
	if more {
		fmt.Fprintf(stdio.Err, "There may be more than these %d: --limit 0 shows all.\n", limit)
	}
	return err
}

// clients passes the clients that match the query to write, page by page and at most limit. It
// reports whether there may be more.
func (t *apiTool) clients(ctx context.Context, query url.Values, limit int, write func([]center.Client) error) (more bool, err error) {
	for left := limit; ; {
		n := clientsPage
		if limit > 0 {
			n = min(n, left)
		}
		query.Set("limit", strconv.Itoa(n))
		l, err := t.clientPage(ctx, query)
		if err != nil {
			return false, err
		}
		if len(l.Clients) > 0 || !query.Has("after") { // if there is nobody, write still gets an empty page and prints the table's header
			if err := write(l.Clients); err != nil {
				return false, err
			}
		}
		if left -= len(l.Clients); l.Next == "" || limit > 0 && left <= 0 {
			return l.Next != "", nil
		}
		query.Set("after", l.Next)
	}
}

func (t *apiTool) clientPage(ctx context.Context, query url.Values) (l center.ClientList, err error) {
	resp, err := t.call(ctx, http.MethodGet, "/v1/clients?"+query.Encode())
	if err != nil {
		return l, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&l); err != nil {
		return l, fmt.Errorf("read the node's answer: %w", err)
	}
	return l, nil
}

// writeClientLines writes each client as a line of JSON.
func writeClientLines(w io.Writer, page []center.Client) error {
	e := json.NewEncoder(w)
	for i := range page {
		if err := e.Encode(&page[i]); err != nil {
			return err
		}
	}
	return nil
}

// writeClientTable writes a table with a header.
func writeClientTable(w io.Writer, page []center.Client) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "CLIENT ID\tAPP\tSTATE\tADDRESS\tUSER\tQUEUED\tFULL\tREFUSED LAST")
	for i := range page {
		c := &page[i]
		refused := ""
		if len(c.Refused) > 0 {
			refused = refusedText(&c.Refused[0], time.Now())
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%d\t%.0f%%\t%s\n", cellOf(c.ClientID), cellOf(c.App), stateText(c, time.Now()), cellOf(c.Address), cellOf(c.User),
			c.QueuedMessages, c.QueueFill*100, refused)
	}
	return t.Flush()
}

// cellOf returns s as the cell of a table. Clients choose these texts, so everything that a
// terminal would obey is removed.
func cellOf(s string) string {
	if s == "" {
		return "-"
	}
	return refusal.Printable(s)
}

func stateText(c *center.Client, now time.Time) string {
	if c.AwaySince.IsZero() {
		return c.State
	}
	return c.State + " " + ago(now.Sub(c.AwaySince))
}

// refusedText returns one line about what a client was refused.
func refusedText(r *center.Refused, now time.Time) string {
	text := r.Kind + " " + ago(now.Sub(r.At)) + " ago"
	if r.Count > 1 {
		text += fmt.Sprintf(", %d times", r.Count)
	}
	if r.Topic != "" {
		text += ", " + refusal.Printable(r.Topic)
	}
	return text + ": " + refusal.Printable(r.Reason)
}

// ago returns d in its largest unit.
func ago(d time.Duration) string {
	switch {
	case d < time.Minute:
		return strconv.Itoa(max(int(d/time.Second), 0)) + "s"
	case d < time.Hour:
		return strconv.Itoa(int(d/time.Minute)) + "min"
	case d < 48*time.Hour:
		return strconv.Itoa(int(d/time.Hour)) + "h"
	}
	return strconv.Itoa(int(d/(24*time.Hour))) + "d"
}
