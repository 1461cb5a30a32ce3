//go:build system

package system

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestConsoleTrace gives a key, traces a client, and pauses a job, on a phone and with the keyboard alone.
func TestConsoleTrace(t *testing.T) {
	n := startNode(t)
	n.mustHave(t, "phone-7")
	must := func(program string, args ...string) string {
		t.Helper()
		code, out := n.run(t, program, args...)
		if code != 0 {
			t.Fatalf("%s: got %d, %s", program, code, out)
		}
		return out
	}
	var crowd []string
	for i := range 120 {
		crowd = append(crowd, strings.Repeat("d", i+1))
	}
	must(binary(t), "groups", "--api", n.api, "crowd", "--add", strings.Join(crowd, ","))
	_, key, _ := strings.Cut(must("curl", "-s", "-d", `{"scopes":["admin"]}`, "http://"+n.api+"/v1/keys"), `"secret":"`)
	key, _, _ = strings.Cut(key, `"`)

	ctx := startBrowser(t)
	do := func(what string, step chromedp.Action[chromedp.Void]) {
		t.Helper()
		if err := chromedp.Do(ctx, step); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	await := func(path string) { do(path, chromedp.WaitVisible(chromedp.Search(path))) }
	keys := func(path, text string) { do(path, chromedp.SendKeys(chromedp.Search(path), text)) }
	open := func(page string) { do(page, chromedp.Navigate("http://"+n.api+"/console/"+page)) }

	do("a narrow screen", chromedp.EmulateViewport(360, 740))
	open("login")
	keys(`//input[@name="key"]`, key+"\r")
	await(`//button[text()="Forget my key"]`)
	open("client?id=phone-7")
	await(`//table[@id="subscriptions"]//code[text()="a"]`)
	keys(`//a[text()="Trace it live"]`, "\r")
	await(`//p[text()="Nothing has happened yet."]`)
	must("mosquitto_pub", "-p", n.port, "-q", "1", "-t", "a", "-m", "<img src=x>"+strings.Repeat("w", 500))
	await(`//li[strong="stored"]//samp[starts-with(., "<img src=x>w")]`) // the page loads again by itself

	open("trace?id=phone-7&live=off")
	if wide, err := chromedp.Run(ctx, chromedp.Evaluate[bool](`document.scrollingElement.scrollWidth > window.innerWidth`)); err != nil || wide {
		t.Errorf("the trace is wider than the phone, %v", err)
	}

	open("push?device=crowd")
	keys(`//select`, "the g")
	keys(`//input[@name="rate"]`, "1\r")
	await(`//tr[contains(., "the group crowd")]//progress`)
	open("jobs?live=off")
	keys(`//button[text()="Pause"]`, "\r")
	await(`//td[text()="paused"]`)
}
