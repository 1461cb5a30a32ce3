package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/holdfast-mqtt/holdfast/center"
)

// trace prints what happens to a client, until ctx ends or limit events are printed. A limit of 0 means
// none.
func (t *apiTool) trace(ctx context.Context, stdio Stdio, app, clientID, format string, limit int) error {
	query := make(url.Values)
	if app != "" {
		query.Set("app", app)
	}
	var since time.Time
	for {
		page, err := t.tracePage(ctx, clientID, query)
		if ctx.Err() != nil {
			return nil // the usual end
		}
		if err != nil {
			return err
		}
		if !page.Since.Equal(since) {
			since = page.Since
			fmt.Fprintf(stdio.Err, "Tracing %s since %s. Ctrl-C ends it.\n", cellOf(clientID), since.Local().Format(time.TimeOnly))
		}
		if page.Missed > 0 {
			fmt.Fprintf(stdio.Err, "%d events are left out: they came faster than they were fetched.\n", page.Missed)
		}
		for i := range page.Events {
			if err := writeTraceEvent(stdio.Out, &page.Events[i], format); err != nil {
				return err
			}
			if limit--; limit == 0 {
				return nil
			}
		}
		query.Set("after", strconv.FormatUint(page.Next, 10))
		query.Set("wait", "25s")
	}
}

func (t *apiTool) tracePage(ctx context.Context, clientID string, query url.Values) (page center.Trace, err error) {
	resp, err := t.call(ctx, http.MethodGet, "/v1/clients/"+url.PathEscape(clientID)+"/trace?"+query.Encode())
	if err != nil {
		return page, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&page); err != nil {
		return page, fmt.Errorf("read the node's answer: %w", err)
	}
	return page, nil
}

// writeTraceEvent writes one line. The node has escaped what a terminal would obey.
func writeTraceEvent(w io.Writer, e *center.TraceEvent, format string) error {
	if format == "json" {
		return json.NewEncoder(w).Encode(e)
	}
	line := fmt.Sprintf("%s  %-12s", e.At.Local().Format("15:04:05.000"), e.Kind)
	add := func(label string, value any) {
		if value != "" && value != 0 {
			line += fmt.Sprintf("  %s%v", label, value)
		}
	}
	add("", e.Topic)
	if e.QoS != nil {
		add("qos=", strconv.Itoa(int(*e.QoS)))
	}
	add("packet=", int(e.PacketID))
	add("push=", e.MessageID)
	add("bytes=", e.Bytes)
	add("", e.Detail)
	add("payload=", e.Payload)
	_, err := fmt.Fprintln(w, line)
	return err
}
