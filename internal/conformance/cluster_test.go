package conformance

import "testing"

func TestReadExceptionsRefuses(t *testing.T) {
	for _, text := range []string{
		"a.txt: outside of a section",
		"== sometimes: an unknown way",
		"== not played",
		"== not played: why\na.txt: twice\n== one shard: why\na.txt: twice",
	} {
		if got, err := ReadExceptions(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}

func TestOnCluster(t *testing.T) {
	exceptions, err := ReadExceptions("== not played: why\na.txt: no\n== one shard: why\na.txt: one\n== no counters: why\na.txt: most\n")
	if err != nil {
		t.Fatal(err)
	}
	script := func(title string) Citation { return Citation{File: scriptFolder + "/a.txt", Test: title} }
	for _, tt := range []struct {
		proofs []Citation
		want   Play
	}{
		{[]Citation{script("no"), {File: "broker/mqtt/kick_test.go", Test: "TestKick"}}, NotPlayed},
		{[]Citation{script("one"), script("no")}, OneShard},
		{[]Citation{script("one"), script("most")}, Spread},
		{[]Citation{script("any other")}, Spread},
		{[]Citation{{File: "broker/mqtt/bad_input_test.go", Test: "TestBadInput: QoS 3"}}, Spread},
	} {
		s := &Survey{Exceptions: exceptions, proofs: map[Version]map[string][]Citation{V5: {"label": tt.proofs}}}
		if got := s.OnCluster(V5, "label"); got != tt.want {
			t.Errorf("%v: got %q, want %q", tt.proofs, got, tt.want)
		}
	}
}
