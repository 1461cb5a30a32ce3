package web

import (
	"net/http"
	"net/url"
	"time"
)

// job is a job as GET /v1/jobs describes it.
type job struct {
	ID     string `json:"id"`
	App    string `json:"app"`
	Status string `json:"status"`
	Reason string `json:"reason"`
	To     struct {
		Broadcast bool     `json:"broadcast"`
		Group     string   `json:"group"`
		Devices   []string `json:"devices"`
	} `json:"to"`
	Rate     int       `json:"rate"`
	Window   string    `json:"window"`
	Devices  int       `json:"devices"`
	Done     int       `json:"done"`
	Refused  int       `json:"refused"`
	Created  time.Time `json:"created"`
	Ended    time.Time `json:"ended"`
	Expected time.Time `json:"expected_end"`
}

// Over reports whether the job has ended.
func (j *job) Over() bool { return !j.Ended.IsZero() }

// jobs lists the jobs of an App, with their progress.
func (c *console) jobs(w http.ResponseWriter, r *http.Request) {
	query := url.Values{"limit": {"50"}}
	for _, name := range []string{"app", "after"} {
		if v := r.URL.Query().Get(name); v != "" {
			query.Set(name, v)
		}
	}
	var list struct {
		Jobs []job  `json:"jobs"`
		Next string `json:"next"`
	}
	if err := c.ask(r, http.MethodGet, "/v1/jobs", query, nil, &list); err != nil {
		c.fail(w, r, err)
		return
	}
	p := page{Title: "Jobs", Data: map[string]any{"Jobs": list.Jobs, "Next": list.Next, "App": query.Get("app")}}
	for i := range list.Jobs {
		if !list.Jobs[i].Over() {
			p.Refresh = 5
		}
	}
	c.show(w, r, http.StatusOK, "jobs", p)
}

// changeJob pauses, resumes or cancels a job.
func (c *console) changeJob(w http.ResponseWriter, r *http.Request) {
	what := r.PostFormValue("do")
	if what != "pause" && what != "resume" && what != "cancel" {
		c.fail(w, r, &apiError{Status: http.StatusBadRequest, Message: "A job can be paused, resumed or cancelled."})
		return
	}
	query := url.Values{"app": {r.PostFormValue("app")}}
	if err := c.ask(r, http.MethodPost, "/v1/jobs/"+url.PathEscape(r.PostFormValue("id"))+"/"+what, query, nil, nil); err != nil {
		c.fail(w, r, err)
		return
	}
	http.Redirect(w, r, "/console/jobs?"+query.Encode(), http.StatusSeeOther)
}
