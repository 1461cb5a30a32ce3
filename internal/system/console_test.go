//go:build system

package system

import (
	"context"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"
)

// startBrowser returns a context for actions in headless Chromium, with a window as large as that of a
// phone. The end of the test fails if the browser has reported an error, such as something that the
// pages' policy forbids.
func startBrowser(t *testing.T) context.Context {
	t.Helper()
	path, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal("chromium is missing: run 'make install-tools'")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.WindowSize(390, 844),
		chromedp.WSURLReadTimeout(deadline))
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = context.WithTimeout(ctx, 2*deadline)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	var listening sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		listening.Wait()
	})
	if err := chromedp.Do(ctx, chromedp.Navigate("about:blank")); err != nil {
		t.Fatalf("start the browser: %v", err)
	}
	listening.Go(func() {
		for m, err := range chromedp.Console(ctx) {
			if err == nil && (m.Type == "error" || m.Type == chromedp.ConsoleException) && !strings.Contains(m.Text, "favicon") {
				t.Errorf("the browser reports: %s", m.Text)
			}
		}
	})
	return ctx
}

// TestConsole goes through the console as a visitor with a phone does: from the overview to a client, to
// a message for it, and on until the client has acknowledged it.
func TestConsole(t *testing.T) {
	n := startNode(t)
	n.mustHave(t, "phone-7")
	ctx := startBrowser(t)
	see := func(what string, selector chromedp.CSS, want string) {
		t.Helper()
		got, err := chromedp.Run(ctx, chromedp.Text(selector))
		if err != nil || !strings.Contains(got, want) {
			t.Fatalf("%s: got %q, %v, want %q", what, got, err, want)
		}
		wide, err := chromedp.Run(ctx, chromedp.Evaluate[bool](`document.scrollingElement.scrollWidth > window.innerWidth`))
		if err != nil || wide {
			t.Errorf("%s: the page is wider than the phone, %v", what, err)
		}
	}
	do := func(steps ...chromedp.Action[chromedp.Void]) {
		t.Helper()
		if err := chromedp.Do(ctx, steps...); err != nil {
			t.Fatal(err)
		}
	}
	follow := func(link string) { do(chromedp.Click(chromedp.Search(`//a[text()="` + link + `"]`))) }
	press := func(button string) { do(chromedp.Click(chromedp.Search(`//button[text()="` + button + `"]`))) }

	do(chromedp.Navigate("http://" + n.api + "/"))
	see("overview", "[role=status]", "ready")
	follow("Clients")
	do(chromedp.WaitVisible(chromedp.Search(`//a[text()="phone-7"]`))) // the overview has a tbody, too
	see("clients", "tbody", "phone-7")
	follow("phone-7")
	do(chromedp.WaitVisible(chromedp.CSS("[name=end_session]")))
	see("client", "h1", "Client phone-7")
	follow("Push a message to it")
	do(chromedp.SendKeys(chromedp.CSS("textarea"), "<b>hello</b>"))
	press("Push")
	see("message", "[role=status]", "stored")
	if _, out := n.run(t, "mosquitto_sub", "-p", n.port, "-i", "phone-7", "-c", "-q", "1", "-t", "a", "-C", "1"); !strings.Contains(out, "<b>hello</b>") {
		t.Errorf("the client got %q, want the message", out)
	}
	do(chromedp.WaitVisible(chromedp.Search(`//*[@role="status" and contains(., "acknowledged")]`))) // the page loads again by itself
	follow("Clients")
	follow("phone-7")
	do(chromedp.Click(chromedp.CSS("[name=end_session]")))
	press("End its connection")
	do(chromedp.WaitVisible(chromedp.Search(`//p[contains(., "No client is like that")]`)))
}

// mustHave makes the node keep a Session for a client that is away.
func (n *node) mustHave(t *testing.T, clientID string) {
	t.Helper()
	if code, out := n.run(t, "mosquitto_sub", "-p", n.port, "-i", clientID, "-c", "-q", "1", "-t", "a", "-E"); code != 0 {
		t.Fatalf("mosquitto_sub: got %d, %s", code, out)
	}
}
