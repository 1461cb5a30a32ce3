package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// BridgeTopics are the topics of a bridge, as people write them.
type BridgeTopics []string

// UnmarshalYAML refuses an empty entry, which the decoder would leave out. "- # both" is one.
func (ts *BridgeTopics) UnmarshalYAML(node *yaml.Node) error {
	for _, entry := range node.Content {
		if entry.ShortTag() == "!!null" {
			return &yaml.TypeError{Errors: []string{fmt.Sprintf("line %d: the topic is empty: if it begins with #, put it in single quotes", entry.Line)}}
		}
	}
	return node.Decode((*[]string)(ts))
}

// BridgeTopic says which messages cross a bridge.
type BridgeTopic struct {
	Pattern                   string // a Topic Filter, once a prefix is before it
	In, Out                   bool   // from the remote broker, and to it
	QoS                       uint8
	LocalPrefix, RemotePrefix string
}

// bridgeWord matches a word of a bridge's topic.
var bridgeWord = regexp.MustCompile(`"[^"]*"|[^\s\p{Zs}]+`)

// ParseBridgeTopic reads "PATTERN [in|out|both [QOS [LOCAL_PREFIX [REMOTE_PREFIX]]]]", as mosquitto
// writes it. The defaults are out and 1. A word that is empty or has spaces is in double quotes.
func ParseBridgeTopic(line string) (BridgeTopic, error) {
	words := []string{"", "out", "1", "", ""}
	given := bridgeWord.FindAllString(line, -1)
	if len(given) == 0 || len(given) > len(words) || strings.Count(line, `"`)%2 != 0 {
		return BridgeTopic{}, errors.New(`write PATTERN [in|out|both [QOS [LOCAL_PREFIX REMOTE_PREFIX]]], with "" for an empty prefix`)
	}
	for i, w := range given {
		words[i] = strings.Trim(w, `"`)
	}
	way, qos := strings.ToLower(words[1]), slices.Index([]string{"0", "1", "2"}, words[2])
	t := BridgeTopic{
		Pattern: words[0], In: way == "in" || way == "both", Out: way == "out" || way == "both",
		QoS: uint8(qos), LocalPrefix: words[3], RemotePrefix: words[4],
	}
	switch {
	case !t.In && !t.Out:
		return t, fmt.Errorf("the direction is %q: write in, out or both", words[1])
	case qos < 0:
		return t, fmt.Errorf("the QoS is %q: write 0, 1 or 2", words[2])
	case strings.ContainsAny(line, "“”„") || slices.Contains(given, "''"):
		return t, errors.New(`write quotes as ""`)
	}
	return t, t.check()
}

func (t *BridgeTopic) check() error {
	local, remote := t.LocalPrefix+t.Pattern, t.RemotePrefix+t.Pattern
	for _, filter := range []string{local, remote} {
		if err := topic.ValidateFilter(filter); err != nil {
			return fmt.Errorf("the Topic Filter %q: %w", filter, err)
		}
		if strings.HasPrefix(filter, "$share/") {
			return errors.New("a bridge has no Shared Subscriptions")
		}
	}
	switch {
	case strings.ContainsAny(t.LocalPrefix+t.RemotePrefix, "+#"):
		return errors.New("a prefix has no wildcards")
	case t.Out && strings.HasPrefix(local, "inbox/"):
		return errors.New("a bridge gets nothing from the inboxes of devices: use another local prefix")
	case t.In && strings.HasPrefix(local, "$SYS/"):
		return errors.New("only this node publishes below $SYS: give the topic a local prefix")
	}
	return nil
}
