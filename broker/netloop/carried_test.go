package netloop

import "testing"

// The tests of cluster/door cover connections with a Carrier.
func TestWholeFrames(t *testing.T) {
	var stream []byte
	ends := make(map[int]bool)
	for _, size := range []int{1, 125, 126, 65535, 65536, 3} {
		stream = new(webSocket).frame(append(stream, make([]byte, size)...), len(stream), 0, opBinary)
		ends[len(stream)] = true
	}
	stream = append(stream, "\x82\x7f\xff\xff\xff\xff\xff\xff\xff\xffendless"...)
	want := 0
	for n := range len(stream) + 1 {
		if ends[n] {
			want = n
		}
		if got := wholeFrames(stream[:n]); got != want {
			t.Fatalf("of %d bytes: got %d, want %d", n, got, want)
		}
	}
}
