package cluster

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

func TestBadPeers(t *testing.T) {
	s := newSite(t)
	n1, n2, n3 := s.three()

	twin := s.config(4, 1, 2)
	twin.Node = "n3"
	s.fails(s.start(twin), "name is in use")
	s.await("name is in use", func() any { return n1.logged() + n2.logged() + n3.logged() })
	text, err := os.ReadFile(n3.dir.path(recordFile))
	s.must(err)
	s.must(os.WriteFile(filepath.Join(twin.Store.Dir, "cluster", recordFile), text, 0o600))
	s.fails(s.start(twin), "is a copy")
	s.logs(n3, "has the name of this one")

	post := func(length int, body string) string {
		conn, err := n2.network.Dial(t.Context(), n1.Self().Address, service)
		if err != nil {
			return err.Error()
		}
		defer conn.Close()
		fmt.Fprintf(conn, "POST / HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s", length, body)
		got, _ := io.ReadAll(conn)
		return string(got)
	}
	stranger, boaster := n2.sender(), n2.sender()
	stranger.ID, boaster.Index = "n2/other", 1<<63
	for _, tt := range []struct {
		from       sender
		rest, want string
	}{
		{n3.sender(), `"op":"hello"`, "400 Bad"},
		{n2.sender(), `"op":`, "400 Bad"},
		{stranger, `"op":"dismiss","name":"n1","force":true`, "as a member"},
		{boaster, `"op":"hello","to":"` + string(n1.self.ID) + `"`, "200 OK"},
		{n2.sender(), `"op":"order","order":{"group":-1}`, "does not apply"},
		{n2.sender(), `"op":"order","order":{"group":99}`, "does not apply"},
		{n2.sender(), `"op":"order","order":{"group":0,"action":"remove"}`, "does not apply"},
		{n2.sender(), `"op":"write"`, `"error"`},
		{n2.sender(), `"op":"admit","joiner":{"id":"a#b"}`, `"error"`},
		{n2.sender(), `"op":"of the next release"`, `"error"`},
		{n2.sender(), `"op":"status","of the next release":[1]`, `"copies"`},
	} {
		from, _ := json.Marshal(tt.from)
		body := fmt.Sprintf(`{"from":%s,%s}`, from, tt.rest)
		s.await(tt.want, func() any { return post(len(body), body) })
	}
	s.await("400 Bad", func() any { return post(-5, "") })
	s.await("too large", func() any { return n2.Put(t.Context(), "large", make([]byte, 400<<10)) })
	s.healthy(n1, 3)
	s.shares(n3, n1, "unharmed")
}

func TestCommands(t *testing.T) {
	table := placement.NewTable([]placement.Member{{ID: "n1/a"}}, 1)
	var ss states
	ss.advance(&state{ID: "x", First: table, Table: table})
	for i, refused := range []string{
		`{`, `{"of the next release":1}`, `{"table":{"version":2}}`,
		`{"table":{"version":3,"members":[{"id":"n1/a"}],"groups":[{},{}]}}`,
		`{"write":{"key":"` + strings.Repeat("k", maxValueBytes/2) + `"}}`,
	} {
		if ss.Apply(&raft.Log{Index: uint64(i + 1), Data: []byte(refused)}) == nil || ss.load().Table != table || len(ss.load().Values) > 0 {
			t.Errorf("%.60s has had an effect", refused)
		}
	}
	old, _ := json.Marshal(ss.load())
	ss.Apply(&raft.Log{Index: 9, Data: []byte(`{"write":{"key":"k","value":"dg=="}}`)})
	ss.Apply(&raft.Log{Index: 8, Data: []byte(`{"write":{"key":"k","delete":true}}`)})
	if err := ss.Restore(io.NopCloser(strings.NewReader(string(old)))); err != nil || string(ss.load().Values["k"]) != "v" {
		t.Errorf("after an older entry and snapshot: got %q, %v, want v", ss.load().Values, err)
	}
	for i, w := range []string{`"id":1`, `"id":2,"delete":true`, `"id":1`} {
		ss.Apply(&raft.Log{Index: uint64(10 + i), Data: []byte(`{"write":{"key":"k",` + w + `}}`)})
	}
	if len(ss.load().Values) > 0 {
		t.Error("a repeated write has brought back a deleted value")
	}
	for _, bad := range []*state{nil, {ID: "x", Index: 10}, {ID: "other", Index: 10, First: table, Table: table}} {
		if ss.accept(bad) == nil {
			t.Errorf("accepted %+v", bad)
		}
	}
}
