package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/center/webhook"
	"github.com/holdfast-mqtt/holdfast/internal/reload"
)

// maxSecrets is the largest size of a file of secrets, in bytes.
const maxSecrets = 16 << 10

// secretFile is a file with the secrets of a webhook. It is read again when it changes.
type secretFile struct{ *reload.File[[]webhook.Secret] }

func openSecrets(path string) (secretFile, error) {
	f, err := reload.Open(path, maxSecrets, reload.OfText(webhook.ParseSecrets))
	return secretFile{f}, err
}

var errNoValues = errors.New("webhooks: the Store keeps no values, and so no dead letters")

// startWebhooks begins to post messages to the web services of the settings.
func (n *Node) startWebhooks(h *home) error {
	rules := n.cfg.Settings.Webhooks
	store, ok := h.store.(broker.ValueStore)
	if !ok && len(rules) > 0 {
		return errNoValues
	}
	if !ok {
		return nil
	}
	c := webhook.Config{Store: store, Log: n.cfg.Log, Push: h.push, Encode: func(m *pull.Message) any { return center.MessageFor(m) }}
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		r := rules[name]
		file, err := openSecrets(r.SecretFile)
		if err != nil {
			return fmt.Errorf("webhooks.%s.secret_file: %w", name, err)
		}
		h.run(func(ctx context.Context) { file.Run(ctx, authFilesEvery, n.cfg.Log) })
		c.Rules = append(c.Rules, webhook.Rule{
			Name: name, App: cmp.Or(r.App, broker.DefaultApp), URL: r.URL, Topics: r.Topics,
			Secrets: func() []webhook.Secret { return *file.Load() },
		})
	}
	var err error
	h.webhooks, err = webhook.Start(h.broker, c)
	return err
}
