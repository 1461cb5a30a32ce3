// Package conformance checks which normative statements of MQTT have a test.
//
// The directory broker/mqtt/testdata/conformance lists the statements, in one catalogue per
// version. Tests cite the statements that they prove. A citation always has the version, because
// the versions use different numbers: "v5 [" and a label and "]". It stands in a comment or in the
// name of a table's entry. A version applies to all labels that follow it in one list. "to" between
// two labels means all from the first to the second. In a script (testdata, "== title") citations
// stand in comments. Scripts also prove their statements for a cluster, unless cluster.txt says otherwise.
//
// The tests of this package fail in three cases: a citation names no statement, a statement that
// binds a server has no test and is not in unproven.txt, or docs/conformance.md differs from the
// result of [Report]. To write that file again:
//
//	go generate ./internal/conformance
package conformance

//go:generate go test -count=1 -run ^TestReportIsCurrent$ -update .
