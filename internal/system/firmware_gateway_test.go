//go:build system && firmware

package system

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// gatewayCommand returns the Linux example for a processor, as the device door-7.
func gatewayCommand(t *testing.T, processor string, args ...string) *exec.Cmd {
	t.Helper()
	args = append([]string{"-i", "door-7"}, args...)
	if qemu := map[string]string{"armhf": "qemu-arm", "mipsel": "qemu-mipsel"}[processor]; qemu != "" {
		return exec.Command(qemu, append([]string{firmware(t, "gateway-"+processor)}, args...)...)
	}
	return exec.Command(firmware(t, "gateway"), args...)
}

// startTLSDoorOwner also returns the gateway's options for a listener that wants a certificate.
func startTLSDoorOwner(t *testing.T) (*doorOwner, []string) {
	t.Helper()
	dir := t.TempDir() + "/"
	a := newAuthority(t, dir)
	a.server("server", "server")
	a.client("door-7")
	o := startDoorOwner(t, "--listen", "mqtts://127.0.0.1:0?client-cert=required",
		"--tls-cert", dir+"server.pem", "--tls-key", dir+"server.key", "--tls-ca", dir+"ca.pem")
	return o, []string{"-p", o.ports()["mqtts"][0], "-a", dir + "ca.pem", "-c", dir + "door-7.pem", "-k", dir + "door-7.key"}
}

func TestFirmwareGateway(t *testing.T) {
	t.Parallel()
	for _, processor := range []string{"native", "armhf", "mipsel"} {
		t.Run(processor, func(t *testing.T) {
			o, tls := startTLSDoorOwner(t)
			for _, version := range []string{"4", "5"} {
				for _, way := range [][]string{{"-p", o.port}, tls} {
					args := append(way, "-V", version, "-t", "all/#", "-w", "gone", "localhost")
					talkToGateway(t, o, version+way[1], gatewayCommand(t, processor, args...))
				}
			}
		})
	}
}

func talkToGateway(t *testing.T, o *doorOwner, tag string, cmd *exec.Cmd) {
	t.Helper()
	o.push("while off " + tag)
	device := startFirmware(t, "subscribed to all/#", cmd)
	o.wantAnswer("while off " + tag)
	long := strings.Repeat(tag, 4000)
	o.push(long)
	device.waitForLine(t, "inbox/door-7 "+long+"\n")
	o.wantAnswer("too long")
	for _, qos := range []byte{2, 1, 0} {
		text := strings.Repeat(fmt.Sprint(tag, " QoS ", qos), 50) // the answer takes several writes
		o.await(o.mqtt.Publish("all/doors", qos, false, text))
		o.wantAnswer(text)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	o.wantAnswer("gone")
}

func TestFirmwareGatewayCatchesUp(t *testing.T) {
	t.Parallel()
	o := startDoorOwner(t, "--data", "memory")
	for _, version := range []string{"4", "5"} {
		const backlog = 200
		for i := range backlog {
			o.await(o.mqtt.Publish("inbox/door-7", 2, false, fmt.Sprint(version, "-", i)))
		}
		device := startFirmware(t, "", gatewayCommand(t, "native", "-V", version, "-p", o.port, "127.0.0.1"))
		for i := range backlog {
			o.wantAnswer(fmt.Sprint(version, "-", i))
		}
		if err := device.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if code, out := device.wait(); code != 0 || strings.Count(out, " "+version+"-") != backlog {
			t.Errorf("version %s: got exit code %d, want 0 and each message once", version, code)
		}
	}
}

func TestFirmwareGatewayNamesErrors(t *testing.T) {
	t.Parallel()
	o, tls := startTLSDoorOwner(t)
	stranger := t.TempDir()
	newAuthority(t, stranger)
	portal := serveFirmwarePort(t, func(conn net.Conn) {
		_, _ = io.WriteString(conn, "HTTP/1.1 302 Found\r\nLocation: /login\r\n\r\n")
		_, _ = io.Copy(io.Discard, conn)
	})
	for want, args := range map[string][]string{
		"does not resolve":          {"empty..label"}, // no resolver is asked for such a name
		"captive portal":            {"-p", portal, "127.0.0.1"},
		"not correctly signed":      append(tls, "-a", filepath.Join(stranger, "ca.pem"), "localhost"),
		"does not match":            append(tls, "127.1"),
		"TLS has failed":            append(tls, "-p", o.port, "localhost"),
		"missing.pem":               append(tls, "-a", "missing.pem", "localhost"),
		"not subscribed to inbox/+": {"-p", o.port, "-t", "inbox/+", "localhost"},
		"-p takes a number":         {"-p", "70000"},
	} {
		t.Run(want, func(t *testing.T) { startFirmware(t, want, gatewayCommand(t, "native", args...)) })
	}
}

func TestFirmwareGatewayLogsIn(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "users")
	passwd := exec.Command(binary(t), "passwd", "--password-stdin", users, "door-7")
	passwd.Stdin = strings.NewReader("right\n")
	if out, err := passwd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n := startNode(t, "--auth-password-file", users)
	login := func(password, want string) *client {
		cmd := gatewayCommand(t, "native", "-p", n.port, "-u", "door-7", "-t", "all", "127.0.0.1")
		cmd.Env = append(os.Environ(), "MQTT_PASSWORD="+password)
		return startFirmware(t, want, cmd)
	}
	login("right", "subscribed to all")
	if code, _ := login("wrong", "access denied").wait(); code != 1 {
		t.Errorf("got exit code %d, want 1", code)
	}
}
