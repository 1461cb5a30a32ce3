package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

const pushNotes = `The message waits for its device, 7 days at most, whether or not the device is connected or known yet. The command ends
when the message is on disk, and prints its ID.

Examples:
  holdfast push --device phone-7 -m hello
  holdfast push --device phone-7 -m hello --wait 10s     until the device has it, at most 10 seconds
  holdfast push --device a --device b -f menu.json --ttl 1h
  holdfast push --group lobby -m 'doors open'            see holdfast groups
  holdfast push --group lobby -m 'doors open' --rate 1000 --window 09:00-20:00
  holdfast push --broadcast -m update --rate 1000        see holdfast jobs
  holdfast push --topic news -m hello                    everybody who subscribes to it
  holdfast push --device phone-7 -m 2:1 --collapse-key score
  holdfast push --device phone-7 -m fire --priority high
  holdfast push --device phone-7 -f map.png --mode pull
  holdfast push --device phone-7 -m wake --not-before 2030-01-01T07:00:00+01:00
  holdfast push --status 01JEXAMPLE0000000000000000      what has become of a message
  holdfast push --withdraw 01JEXAMPLE0000000000000000    take it back where it still waits

Exit codes: 0 done, 1 it was refused, or --wait was not long enough, 2 wrong command line.
`

// pushFlags holds the flags of push.
type pushFlags struct {
	request   push.Request
	message   string
	file      string
	qos       int
	ttl, wait time.Duration
	status    string
	withdraw  string
	api       string
	format    string
}

func addPushFlags(fs *pflag.FlagSet) *pushFlags {
	f := &pushFlags{}
	r := &f.request
	fs.StringArray("device", nil, "push to the device with this `Client Identifier` (repeatable)")
	fs.StringVar(&r.To.Group, "group", "", "push to the devices of this group")
	fs.StringVar(&r.To.Topic, "topic", "", "push to everybody who subscribes to this Topic Name")
	fs.BoolVar(&r.To.Broadcast, "broadcast", false, "push to everybody who subscribes to broadcast/APP")
	fs.StringVarP(&f.message, "message", "m", "", "send this `text`")
	fs.StringVarP(&f.file, "file", "f", "", "send the content of this `file`; - is standard input")
	fs.IntVarP(&f.qos, "qos", "q", 1, "`QoS`: 0, 1 or 2")
	fs.DurationVar(&f.ttl, "ttl", 0, "let the message expire after this time, in whole seconds; 0 means never")
	fs.BoolVar(&r.Retain, "retain", false, "keep the message for later subscribers of the topic")
	fs.StringVar(&r.Priority, "priority", "", "with `high`, the message goes before all others that wait for the device")
	fs.StringVar(&r.Mode, "mode", "", "with `pull`, devices get a doorbell with a key, and fetch the message when they want")
	fs.StringVar(&r.CollapseKey, "collapse-key", "", "replace the older message with the same `key` that still waits")
	fs.StringVar(&r.NotBefore, "not-before", "", "send the message at this `time`, as in 2030-01-01T07:00:00+01:00")
	fs.IntVar(&r.Rate, "rate", 0, "send to this `number` of devices a second; holdfast jobs shows the progress")
	fs.StringVar(&r.Window, "window", "", "send only in this `part of the day`, as in 09:00-20:00, or '09:00-20:00 Europe/Berlin'")
	fs.StringVar(&r.ContentType, "content-type", "", "`MIME type` of the message")
	fs.StringToStringVar(&r.Properties, "property", nil, "User Property `NAME=VALUE` (repeatable)")
	fs.StringVar(&r.IdempotencyKey, "idempotency-key", "", "send the message only once for this `key`, however often the command runs within 24 hours")
	fs.DurationVar(&f.wait, "wait", 0, "wait until the devices have the message, at most this long")
	fs.StringVar(&f.status, "status", "", "say what has become of the message with this `ID`")
	fs.StringVar(&f.withdraw, "withdraw", "", "take back the message with this `ID`")
	fs.String("app", broker.DefaultApp, "the devices' `App`")
	fs.StringVar(&f.api, "api", "http://"+config.Default().API, "`URL` of the node's API")
	fs.StringVar(&f.format, "format", "text", "text or json")
	return f
}

// check completes the request. It reads the file.
func (f *pushFlags) check(fs *pflag.FlagSet, in io.Reader) error {
	if fs.NArg() > 0 {
		return fmt.Errorf("%q is no flag: name the recipient with --device, and the message with -m", fs.Arg(0))
	}
	if f.format != "text" && f.format != "json" {
		return fmt.Errorf("--format %q is neither text nor json", f.format)
	}
	if f.status != "" || f.withdraw != "" {
		if f.status != "" && f.withdraw != "" || fs.Changed("message") || fs.Changed("file") {
			return errors.New("--status and --withdraw stand alone: they send nothing")
		}
		return nil
	}
	devices, err := fs.GetStringArray("device")
	if err != nil {
		return err
	}
	switch r := &f.request; {
	case len(devices) == 1:
		r.To.Device = devices[0]
	case len(devices) > 1:
		r.To.Devices = devices
	case r.To.Group == "" && r.To.Topic == "" && !r.To.Broadcast:
		return errors.New("say who gets the message: --device, --group, --topic or --broadcast")
	}
	if fs.Changed("message") == fs.Changed("file") {
		return errors.New("give the message with either -m or -f")
	}
	if f.ttl < 0 || f.ttl%time.Second != 0 {
		return errors.New("--ttl is a time in whole seconds, as in 1h30m")
	}
	f.request.Window = withZone(f.request.Window)
	f.request.QoS, f.request.TTL = &f.qos, int64(f.ttl/time.Second)
	payload := []byte(f.message)
	if f.file != "" {
		if payload, err = readPayload(f.file, in); err != nil {
			return err
		}
	}
	return f.request.SetPayload(payload)
}

func readPayload(name string, in io.Reader) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(in)
	}
	return os.ReadFile(name)
}

func runPush(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "push", "push [flags]", pushNotes)
	f := addPushFlags(fs)
	code, done := parseArgs(fs, stdio, args, func() error { return f.check(fs, stdio.In) })
	if done {
		return code
	}
	tool, err := newAPITool(f.api)
	if err != nil {
		return usageError(stdio, fs.Name(), err)
	}
	defer tool.Close()
	app := appParameter(fs)
	switch {
	case f.status != "":
		err = f.showStatus(ctx, tool, app, stdio.Out)
	case f.withdraw != "":
		var r push.Recalled
		if err = tool.exchange(ctx, http.MethodDelete, "/v1/messages/"+url.PathEscape(f.withdraw)+"?"+app.Encode(), nil, &r); err == nil {
			text := fmt.Sprintf("withdrawn from %d devices, too late for %d", r.Withdrawn, r.TooLate)
			if r.Others {
				text = fmt.Sprintf("withdrawn from all others, too late for %d", r.TooLate)
			}
			f.print(stdio.Out, r, text)
		}
	default:
		if f.wait > 0 {
			app.Set("wait", f.wait.String())
		}
		var a push.Answer
		if err = tool.exchange(ctx, http.MethodPost, "/v1/push?"+app.Encode(), &f.request, &a); err == nil {
			f.print(stdio.Out, a, a.ID+" "+string(a.Status))
			for _, r := range a.Refused {
				err = errors.Join(err, fmt.Errorf("%s does not get it: %s", r.Device, r.Reason))
			}
			if f.wait > 0 && a.Status != push.Acknowledged && a.Status != push.Sent {
				err = errors.Join(err, fmt.Errorf("not every device has it after %v: holdfast push --status %s says more", f.wait, a.ID))
			}
		}
	}
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	return exitOK
}

// print prints an answer of the API, or the text that says the same.
func (f *pushFlags) print(out io.Writer, answer any, text string) {
	if f.format == "json" {
		_ = json.NewEncoder(out).Encode(answer) // as with fmt.Fprintln
		return
	}
	fmt.Fprintln(out, text)
}

// appParameter returns the parameter of a URL for the flag --app, if that was given. Otherwise, the node
// takes the App of the caller's key.
func appParameter(fs *pflag.FlagSet) url.Values {
	q := make(url.Values)
	if app := fs.Lookup("app"); app.Changed {
		q.Set("app", app.Value.String())
	}
	return q
}

// showStatus prints what has become of a message, a line for each device. q names the App.
func (f *pushFlags) showStatus(ctx context.Context, tool *apiTool, q url.Values, out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for first := true; ; first = false {
		var m push.Message
		if err := tool.exchange(ctx, http.MethodGet, "/v1/messages/"+url.PathEscape(f.status)+"?"+q.Encode(), nil, &m); err != nil {
			return err
		}
		if f.format == "json" {
			_ = json.NewEncoder(out).Encode(m)
		} else {
			writeReceipts(table, &m, first)
		}
		if m.Next == "" {
			if m.Fetched != nil && f.format != "json" {
				fmt.Fprintf(table, "fetched\t%d\n", *m.Fetched)
			}
			return table.Flush()
		}
		q.Set("after", m.Next)
	}
}

func writeReceipts(table io.Writer, m *push.Message, first bool) {
	switch {
	case m.Counts != nil:
		fmt.Fprintf(table, "sent\t%d\nacknowledged\t%d\nfailed\t%d\n", m.Counts.Sent, m.Counts.Acknowledged, m.Counts.Failed)
		return
	case len(m.Recipients) == 0:
		fmt.Fprintf(table, "%s\t%s\n", m.Status, clockTime(m.Due))
		return
	case first:
		fmt.Fprintln(table, "DEVICE\tSTATUS\tSTORED\tSENT\tACKNOWLEDGED\tWHY NOT")
	}
	for _, r := range m.Recipients {
		fmt.Fprintf(table, "%q\t%s\t%s\t%s\t%s\t%s\n", r.Device, r.Status, clockTime(r.Stored), clockTime(r.Sent), clockTime(r.Acknowledged), r.Reason)
	}
}

// clockTime returns t in local time, or - if it is zero.
func clockTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format(time.DateTime)
}

// exchange sends a value as JSON, unless it is nil, and reads the answer.
func (t *apiTool) exchange(ctx context.Context, method, path string, value, answer any) error {
	var body io.Reader
	if value != nil {
		text, err := json.Marshal(value)
		if err != nil {
			return err
		}
		body = bytes.NewReader(text)
	}
	resp, err := t.send(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(answer); err != nil {
		return fmt.Errorf("read the node's answer: %w", err)
	}
	return nil
}
