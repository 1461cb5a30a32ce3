package main

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	mqtt "github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/cmd/holdfast/mqttclient"
	"github.com/spf13/pflag"
)

// property is a property of MQTT 5: the packets to which -D may add it, and how.
type property struct {
	packets string
	set     func(p *mqttclient.Properties, value string) error // nil for user-property, which has a name and a value
}

func setNumber[T byte | uint16 | uint32](field func(*mqttclient.Properties) **T, most uint64) func(*mqttclient.Properties, string) error {
	return func(p *mqttclient.Properties, value string) error {
		n, err := strconv.ParseUint(value, 10, 32)
		if err != nil || n > most {
			return fmt.Errorf("%q is not a number from 0 to %d", value, most)
		}
		*field(p) = new(T(n))
		return nil
	}
}

func setText(field func(*mqttclient.Properties) *string) func(*mqttclient.Properties, string) error {
	return func(p *mqttclient.Properties, value string) error {
		*field(p) = value
		return nil
	}
}

// properties maps the names that -D accepts to the properties. The names are mosquitto's.
var properties = map[string]property{
	"content-type":             {"publish will", setText(func(p *mqttclient.Properties) *string { return &p.ContentType })},
	"response-topic":           {"publish will", setText(func(p *mqttclient.Properties) *string { return &p.ResponseTopic })},
	"correlation-data":         {"publish will", func(p *mqttclient.Properties, v string) error { p.CorrelationData = []byte(v); return nil }},
	"message-expiry-interval":  {"publish will", setNumber(func(p *mqttclient.Properties) **uint32 { return &p.MessageExpiry }, math.MaxUint32)},
	"payload-format-indicator": {"publish will", setNumber(func(p *mqttclient.Properties) **byte { return &p.PayloadFormat }, 1)},
	"topic-alias":              {"publish", setNumber(func(p *mqttclient.Properties) **uint16 { return &p.TopicAlias }, math.MaxUint16)},
	"will-delay-interval":      {"will", setNumber(func(p *mqttclient.Properties) **uint32 { return &p.WillDelayInterval }, math.MaxUint32)},
	"session-expiry-interval":  {"connect disconnect", setNumber(func(p *mqttclient.Properties) **uint32 { return &p.SessionExpiryInterval }, math.MaxUint32)},
	"maximum-packet-size":      {"connect", setNumber(func(p *mqttclient.Properties) **uint32 { return &p.MaximumPacketSize }, math.MaxUint32)},
	"receive-maximum":          {"connect", setNumber(func(p *mqttclient.Properties) **uint16 { return &p.ReceiveMaximum }, math.MaxUint16)},

	"request-problem-information":  {"connect", setNumber(func(p *mqttclient.Properties) **byte { return &p.RequestProblemInfo }, 1)},
	"request-response-information": {"connect", setNumber(func(p *mqttclient.Properties) **byte { return &p.RequestResponseInfo }, 1)},

	"subscription-identifier": {"subscribe", func(p *mqttclient.Properties, value string) error {
		n, err := strconv.Atoi(value)
		if err != nil || n < 1 || n > maxPayload {
			return fmt.Errorf("%q is not a number from 1 to %d", value, maxPayload)
		}
		p.SubscriptionIdentifier = &n
		return nil
	}},
	userProperty: {"connect publish subscribe unsubscribe disconnect will", nil},
}

// propertyFlag is the value of -D. It maps the name of a packet, in lower case, to the properties
// to send with it.
type propertyFlag map[string]*mqttclient.Properties

// String implements [pflag.Value].
func (f propertyFlag) String() string { return "" }

// Type implements [pflag.Value].
func (f propertyFlag) Type() string { return "PACKET NAME VALUE" }

// Set implements [pflag.Value]. It is only called for --property=WORD, because takeProperties
// removes all others first.
func (f propertyFlag) Set(string) error { return errPropertyWords }

const userProperty = "user-property"

var errPropertyWords = errors.New("-D takes three words, as in -D publish content-type text/plain; " + userProperty + " has a name and a value")

// add parses the words of one -D.
func (f propertyFlag) add(words []string) error {
	if len(words) < 3 || words[1] == userProperty && len(words) < 4 {
		return errPropertyWords
	}
	packet, name := strings.ToLower(words[0]), words[1]
	p, known := properties[name]
	switch {
	case !known:
		return fmt.Errorf("-D: %q is not one of %s", name, strings.Join(slices.Sorted(maps.Keys(properties)), ", "))
	case !slices.Contains(strings.Fields(p.packets), packet):
		return fmt.Errorf("-D: %s goes with %s, not with %s", name, strings.ReplaceAll(p.packets, " ", ", "), packet)
	}
	if f[packet] == nil {
		f[packet] = new(mqttclient.Properties)
	}
	if name == userProperty {
		f[packet].User = append(f[packet].User, mqtt.UserProperty{Key: words[2], Value: words[3]})
		return nil
	}
	if err := p.set(f[packet], words[2]); err != nil {
		return fmt.Errorf("-D %s: %w", name, err)
	}
	return nil
}

// takeProperties parses each -D, which takes several words as in mosquitto's clients, and returns
// the other arguments.
func takeProperties(fs *pflag.FlagSet, args []string, into propertyFlag) (rest []string, err error) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch arg {
		case "--":
			return append(rest, args[i:]...), nil
		case "-D", "--property":
			n := 3
			if i+2 < len(args) && args[i+2] == userProperty {
				n = 4
			}
			words := args[i+1 : min(i+1+n, len(args))]
			if err := into.add(words); err != nil {
				return nil, err
			}
			i += n
		default:
			rest = append(rest, arg)
			if takesNext(fs, arg) && i+1 < len(args) {
				i++
				rest = append(rest, args[i])
			}
		}
	}
	return rest, nil
}

// takesNext reports whether the argument after the flag arg is its value.
func takesNext(fs *pflag.FlagSet, arg string) bool {
	if name, ok := strings.CutPrefix(arg, "--"); ok {
		f := fs.Lookup(name) // nil for --NAME=VALUE
		return f != nil && f.NoOptDefVal == ""
	}
	letters, ok := strings.CutPrefix(arg, "-")
	for i := range letters {
		f := fs.ShorthandLookup(letters[i : i+1])
		if f == nil {
			return false
		}
		if f.NoOptDefVal == "" {
			return ok && i == len(letters)-1
		}
	}
	return false
}
