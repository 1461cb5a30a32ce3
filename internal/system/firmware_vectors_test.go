//go:build system && firmware

package system

import (
	"bytes"
	endian "encoding/binary"
	"encoding/hex"
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// codecVectors returns every string in the tests and the fuzz corpus of the Go codec, as bytes. So
// a vector that is added there is tried on the C decoder too.
func codecVectors(t *testing.T) (vectors [][]byte) {
	t.Helper()
	tests, _ := filepath.Glob(filepath.Join(root, "broker/mqtt/packet/*_test.go"))
	corpus, _ := filepath.Glob(filepath.Join(root, "broker/mqtt/packet/testdata/fuzz/*/*"))
	for i, path := range append(tests, corpus...) {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
		for _, tok, literal := s.Scan(); tok != token.EOF; _, tok, literal = s.Scan() {
			text, _ := strconv.Unquote(literal)
			if i >= len(tests) {
				vectors = append(vectors, []byte(text))
			} else if b, ok := parseVector(text); ok {
				vectors = append(vectors, b)
			} else if strings.Contains(literal, `\`) { // good and bad UTF-8, as a Topic Name
				vectors = append(vectors, append(endian.BigEndian.AppendUint16(nil, uint16(len(text))), text...))
			}
		}
	}
	slices.SortFunc(vectors, bytes.Compare)
	return slices.CompactFunc(vectors, bytes.Equal)
}

// parseVector reads the notation of the codec's tests: hex digits, "text", [properties].
func parseVector(s string) (b []byte, ok bool) {
	for s = strings.TrimSpace(s); s != ""; s = strings.TrimSpace(s) {
		var inside string
		switch s[0] {
		case '"':
			inside, s, _ = strings.Cut(s[1:], `"`)
			b = append(b, inside...)
		case '[':
			inside, s, _ = strings.Cut(s[1:], "]")
			block, ok := parseVector(inside)
			if !ok {
				return nil, false
			}
			b = appendSized(b, block)
		default:
			x, err := hex.DecodeString(s[:min(2, len(s))])
			if err != nil {
				return nil, false
			}
			b, s = append(b, x...), s[2:]
		}
	}
	return b, true
}

func appendSized(dst, b []byte) []byte {
	return append(endian.AppendUvarint(dst, uint64(len(b))), b...)
}

// vectorPackets returns each vector as it is, and as the body of each packet of a server.
func vectorPackets(t *testing.T) (packets [][]byte) {
	for _, v := range codecVectors(t) {
		packets = append(packets, v)
		for _, first := range []byte{0x20, 0x30, 0x31, 0x32, 0x36, 0x38, 0x3b, 0x3d, 0x40, 0x50, 0x62, 0x70, 0x90, 0xb0, 0xd0, 0xe0} {
			packets = append(packets, appendSized([]byte{first}, v))
		}
	}
	return packets
}

// decodedByGo returns the line that test/decode.c must print for b.
func decodedByGo(b []byte, v packet.Version) string {
	f, n, err := packet.ReadFrame(b, 0)
	if err == nil && n > 0 && n == len(b) {
		if line, err := describeFrame(f, v); err == nil {
			return line
		}
	}
	return "refused"
}

func describeFrame(f packet.Frame, v packet.Version) (string, error) {
	bit := map[bool]int{true: 1}
	switch f.Type {
	case packet.TypeConnAck:
		p, err := packet.DecodeConnAck(f, v)
		if err != nil {
			return "", err
		}
		if !p.HasMaximumQoS {
			p.MaximumQoS = 2
		}
		return fmt.Sprintf("0 %d %x %d %d %d %d %d %d", p.Reason, p.ServerReference, bit[p.SessionPresent], bit[!p.NoRetain],
			p.MaximumQoS, p.ServerKeepAlive, p.ReceiveMaximum, p.MaximumPacketSize), nil
	case packet.TypePublish:
		var p packet.Publish
		err := p.DecodeFromServer(f, v)
		return fmt.Sprintf("%d %d %d %d %x %x %x %x", p.PacketID, p.QoS, bit[p.Retain], p.Properties.TopicAlias,
			p.Topic, p.Properties.ResponseTopic, p.Properties.CorrelationData, p.Payload), err
	case packet.TypeSubAck, packet.TypeUnsubAck:
		decode := packet.DecodeSubAck
		if f.Type == packet.TypeUnsubAck {
			decode = packet.DecodeUnsubAck
		}
		p, err := decode(f, v)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("%d %x", p.PacketID, p.Reasons), nil
	case packet.TypeDisconnect:
		p, err := packet.DecodeDisconnectFromServer(f, v)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("0 %d %x", p.Reason, p.ServerReference), nil
	case packet.TypePingResp:
		return "0 0 ", packet.DecodePing(f)
	}
	p, err := packet.DecodeAck(f, v) // refuses all other types
	return fmt.Sprintf("%d %d ", p.PacketID, p.Reason), err
}

// damagedPackets returns a valid packet cut at each byte, and with a bit of each byte changed. In
// the shortest packets, each byte gets every value: these have the flags and Reason Codes.
func damagedPackets(b []byte) (packets [][]byte) {
	f, _, _ := packet.ReadFrame(b, 0)
	for n := range f.Body {
		packets = append(packets, appendSized([]byte{b[0]}, f.Body[:n]))
	}
	for i := range b {
		for mask := range 256 {
			if len(b) <= 6 || mask == 1 || mask == 0x80 {
				changed := slices.Clone(b)
				changed[i] ^= byte(mask)
				packets = append(packets, changed)
			}
		}
	}
	return packets
}

func TestFirmwareDecodesLikeGo(t *testing.T) {
	for _, v := range []packet.Version{packet.V311, packet.V5} {
		packets, valid := vectorPackets(t), 0
		for _, b := range packets {
			if decodedByGo(b, v) != "refused" {
				valid++
				packets = append(packets, damagedPackets(b)...)
			}
		}
		var in []byte
		for _, b := range packets {
			in = append(endian.BigEndian.AppendUint16(append(in, byte(v)), uint16(len(b))), b...)
		}
		cmd := exec.CommandContext(t.Context(), firmware(t, "decode"))
		cmd.Stdin, cmd.Stderr = bytes.NewReader(in), t.Output()
		out, err := cmd.Output()
		lines := strings.Split(string(out), "\n")
		if err != nil || len(lines) != len(packets)+1 || valid < 100 {
			t.Fatalf("got %v and %d lines for %d packets; %d vectors are valid, want 100 at least", err, len(lines)-1, len(packets), valid)
		}
		for i, b := range packets {
			if want := decodedByGo(b, v); lines[i] != want {
				t.Fatalf("MQTT %v, %x: got %q, want %q", v, b, lines[i], want)
			}
		}
		t.Logf("MQTT %v: %d packets", v, len(packets))
	}
}

// The seeds are in the format of test/fuzz.c: CONNACK, two messages of the device, a vector, sleep.
func TestFirmwareFuzz(t *testing.T) {
	dir := t.TempDir()
	packets := append(vectorPackets(t), appendSized([]byte{0x32}, append([]byte{0, 1, 't', 0, 1}, make([]byte, 240)...)))
	for v, connAck := range map[packet.Version][]byte{packet.V311: {0x20, 2, 0, 0}, packet.V5: {0x20, 3, 0, 0, 0}} {
		for i, b := range packets {
			if len(b) > 255 || decodedByGo(b, v) == "refused" {
				continue
			}
			first := connAck
			if b[0] == connAck[0] {
				first, b = b, nil
			}
			seed := slices.Concat([]byte{byte(v), 0, byte(len(first))}, first, []byte{1, 1, 1, 2, 0, byte(len(b))}, b, []byte{2, 0})
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(v, "-", i)), seed, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	fuzz := firmware(t, "fuzz")
	must(t, fuzz, "-max_total_time=5", "-max_len=1024", "-verbosity=0", "-print_funcs=0", "-artifact_prefix="+fuzz+"-", dir)
}
