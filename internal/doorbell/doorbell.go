// Package doorbell knows the Topic Names under which clients ask for the payload of a push with the mode
// pull. Such a name ends with a key: the ID of the message, and a secret.
package doorbell

import "strings"

// Prefix comes before the key.
const Prefix = "$pull/"

const (
	half      = 26 // characters of the ID, and of the secret
	keyLetter = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

// IsRequest reports whether a Topic Name is Prefix and something that has the form of a key.
func IsRequest(name string) bool {
	key, ok := strings.CutPrefix(name, Prefix)
	return ok && len(key) == 2*half && strings.TrimLeft(key, keyLetter) == ""
}

// WithoutSecret returns a Topic Name or Topic Filter that is safe to show.
func WithoutSecret(name string) string {
	if IsRequest(name) {
		return name[:len(Prefix)+half] + "…"
	}
	return name
}
