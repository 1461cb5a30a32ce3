package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"text/tabwriter"
	"time"
	_ "time/tzdata" // for windows of jobs, where the machine has no time zones, as in a container

	"github.com/spf13/pflag"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

const jobsNotes = `A job is a push that goes out over time: see --rate and --window of holdfast push. An App sends one job after the other.

Examples:
  holdfast jobs                                              list the jobs
  holdfast jobs 01JEXAMPLE0000000000000000 --watch           show the progress until it has ended
  holdfast jobs 01JEXAMPLE0000000000000000 --rate 500        let it go on at this rate
  holdfast jobs 01JEXAMPLE0000000000000000 --pause           until --resume
  holdfast jobs 01JEXAMPLE0000000000000000 --cancel          the other devices do not get the message

Exit codes: 0 done, 1 the node does not answer or refuses, or the job that you watch was cancelled, 2 wrong command line.
`

// jobsFlags holds the flags of jobs.
type jobsFlags struct {
	watch, pause, resume, cancel bool
	rate                         int
	api, format                  string
}

func addJobsFlags(fs *pflag.FlagSet) *jobsFlags {
	f := &jobsFlags{}
	fs.BoolVar(&f.watch, "watch", false, "show the progress until the job has ended")
	fs.BoolVar(&f.pause, "pause", false, "keep the job from sending")
	fs.BoolVar(&f.resume, "resume", false, "let a paused job go on")
	fs.BoolVar(&f.cancel, "cancel", false, "end the job")
	fs.IntVar(&f.rate, "rate", 0, "send to this `number` of devices a second from now on")
	fs.String("app", broker.DefaultApp, "the devices' `App`")
	fs.StringVar(&f.api, "api", "http://"+config.Default().API, "`URL` of the node's API")
	fs.StringVar(&f.format, "format", "text", "text or json")
	return f
}

func (f *jobsFlags) check(fs *pflag.FlagSet) error {
	orders := 0
	for _, name := range []string{"watch", "pause", "resume", "cancel", "rate"} {
		if fs.Changed(name) {
			orders++
		}
	}
	switch {
	case f.format != "text" && f.format != "json":
		return fmt.Errorf("--format %q is neither text nor json", f.format)
	case orders > 1:
		return errors.New("use one of --watch, --pause, --resume, --cancel and --rate")
	case fs.Changed("rate") && f.rate < 1:
		return errors.New("--rate is at least 1 device a second: --pause stops the job for a while")
	case fs.NArg() > 1 || orders > 0 && fs.NArg() == 0:
		return errors.New("name one job by its ID")
	}
	return nil
}

func runJobs(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "jobs", "jobs [flags] [ID]", jobsNotes)
	f := addJobsFlags(fs)
	code, done := parseArgs(fs, stdio, args, func() error { return f.check(fs) })
	if done {
		return code
	}
	tool, err := newAPITool(f.api)
	if err != nil {
		return usageError(stdio, fs.Name(), err)
	}
	defer tool.Close()
	q := appParameter(fs)
	if fs.NArg() == 0 {
		err = f.list(ctx, tool, q, stdio.Out)
	} else {
		err = f.one(ctx, tool, fs.Arg(0), q, stdio)
	}
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	return exitOK
}

// list prints all jobs of an App. q names it.
func (f *jobsFlags) list(ctx context.Context, tool *apiTool, q url.Values, out io.Writer) error {
	var all []push.Job
	for {
		var l push.JobList
		if err := tool.exchange(ctx, http.MethodGet, "/v1/jobs?"+q.Encode(), nil, &l); err != nil {
			return err
		}
		all = append(all, l.Jobs...)
		if l.Next == "" {
			return f.print(out, all...)
		}
		q.Set("after", l.Next)
	}
}

// one changes, watches or prints one job.
func (f *jobsFlags) one(ctx context.Context, tool *apiTool, id string, q url.Values, stdio Stdio) error {
	method, path, body := http.MethodPost, "/v1/jobs/"+url.PathEscape(id), any(nil)
	switch {
	case f.pause:
		path += "/pause"
	case f.resume:
		path += "/resume"
	case f.cancel:
		path += "/cancel"
	case f.rate != 0:
		method, body = http.MethodPatch, push.JobChange{Rate: f.rate}
	default:
		method = http.MethodGet
	}
	var j push.Job
	if err := tool.exchange(ctx, method, path+"?"+q.Encode(), body, &j); err != nil {
		return err
	}
	if f.watch {
		if err := watchJob(ctx, tool, path+"?"+q.Encode(), &j, stdio.Err); err != nil {
			return err
		}
	}
	if err := f.print(stdio.Out, j); err != nil {
		return err
	}
	if f.watch && j.Status != push.JobDone {
		return fmt.Errorf("the job is %s: %d of %d devices had their turn", j.Status, j.Done, j.Devices)
	}
	return nil
}

// watchJob shows a bar until the job has ended.
func watchJob(ctx context.Context, tool *apiTool, path string, j *push.Job, out io.Writer) error {
	var bar *storeBar
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for j.Ended.IsZero() {
		if bar == nil && j.Devices > 0 {
			bar = newSizedBar(out, string(push.JobRunning), "devices", int64(j.Devices))
			defer bar.clear()
		}
		if bar != nil {
			bar.keys(uint64(j.Done)) //nolint:gosec // it counts devices
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		*j = push.Job{}
		if err := tool.exchange(ctx, http.MethodGet, path, nil, j); err != nil {
			return err
		}
	}
	return nil
}

// print prints jobs as a table, or each as a line of JSON.
func (f *jobsFlags) print(out io.Writer, jobs ...push.Job) error {
	if f.format == "json" {
		for i := range jobs {
			if err := json.NewEncoder(out).Encode(&jobs[i]); err != nil {
				return err
			}
		}
		return nil
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if len(jobs) > 0 {
		fmt.Fprintln(table, "ID\tSTATUS\tDONE\tOF\tREFUSED\tRATE\tENDS\tTO")
	}
	for i := range jobs {
		j := &jobs[i]
		ends, to := j.Ended, "a list"
		if ends.IsZero() {
			ends = j.Expected
		}
		if j.To.Group != "" {
			to = fmt.Sprintf("group %q", j.To.Group)
		} else if j.To.Broadcast {
			to = "everybody"
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\t%d\t%s\t%s\n", j.ID, j.Status, j.Done, j.Devices, j.Refused, j.Rate, clockTime(ends), to)
	}
	return table.Flush()
}

// withZone adds the time zone of this machine to a window that has none.
func withZone(window string) string {
	if window == "" || strings.Contains(window, " ") {
		return window
	}
	name := strings.TrimPrefix(os.Getenv("TZ"), ":")
	if name == "" {
		link, _ := os.Readlink("/etc/localtime") // an error: there is none
		_, name, _ = strings.Cut(link, "zoneinfo/")
	}
	if _, err := time.LoadLocation(name); name == "" || err != nil {
		name = time.Now().Format("-07:00")
	}
	return window + " " + name
}
