package node_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	miopclient "github.com/holdfast-mqtt/holdfast/bridge/miop/client"
	miop "github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	ximpclient "github.com/holdfast-mqtt/holdfast/bridge/ximp/client"
	ximp "github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/internal/clustertest"
	"github.com/holdfast-mqtt/holdfast/internal/wiretest"
	"github.com/holdfast-mqtt/holdfast/node"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// certifiedMIOP lets MIOP clients in only if it sees their certificate and address.
type certifiedMIOP struct{}

func (certifiedMIOP) OnConnectAuthenticate(_ context.Context, r *broker.ConnectRequest) (broker.Decision, *broker.Identity, error) {
	if r.Protocol == config.MIOP && (r.Certificate == nil || !r.Remote.Addr().IsLoopback()) {
		return broker.Deny, nil, nil
	}
	return broker.Allow, &broker.Identity{}, nil
}

// The fronts of real nodes find each other, although each node has the profile at a path of its own.
func TestNativeAcrossShards(t *testing.T) {
	cert, key := wiretest.Certificate(t, time.Now().Add(time.Hour))
	own, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *node.Config) {
		profile := filepath.Join(t.TempDir(), "native.yaml")
		if err := os.WriteFile(profile, []byte("ximp: {rooms: {kept_messages: 5}}"), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg.Authenticator, cfg.Settings.TLS = certifiedMIOP{}, config.TLS{Cert: cert, Key: key, CA: cert}
		cfg.Settings.Listen = []string{
			"ximp://127.0.0.1:0?app=default&profile=" + profile, "miops://127.0.0.1:0?app=default&client-cert=required&profile=" + profile,
		}
	}})
	for attempt := 0; ; attempt++ {
		before, name := c.Leaderships(), fmt.Sprint("try", attempt, "-")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		err := errors.Join(roomAcrossShards(ctx, c, name), bindsAcrossShards(ctx, c, name, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{own}}))
		cancel()
		if err == nil {
			return
		}
		if attempt == 3 || c.Leaderships() == before {
			t.Fatal(err)
		}
	}
}

// roomAcrossShards lets a user of each shard join a room, each after a further message.
func roomAcrossShards(ctx context.Context, c *clustertest.Cluster, room string) error {
	var users []string
	var last *ximpclient.Client
	for n := range c.Shards() {
		user := strings.TrimPrefix(c.ClientID("x:"+room, n), "x:")
		var err error
		if last, err = ximpclient.Dial(ctx, ximpclient.Options{
			URL: "ximp://" + c.Address(n), Header: ximp.Header{Version: 1, ClientVersion: 102, App: 7}, User: user, DeviceID: "d",
		}); err != nil {
			return err
		}
		defer last.Close()
		if _, err := last.Join(ctx, room, nil); err != nil {
			return err
		}
		p := packet.MessageProperties{User: []packet.UserProperty{{Key: "x-room-msgid", Value: fmt.Sprint(n + 1)}}}
		if _, err := c.Node(n+1).Publish(ctx, broker.DefaultApp, &broker.Message{TopicName: "group/" + room, QoS: 1, Properties: p.Append(nil)}); err != nil {
			return err
		}
		users = append(users, user)
	}
	info, err := last.Room(ctx, room)
	page, err2 := last.GetRoomMessages(ctx, room, 1, 2, 3, 4)
	status, err3 := last.Status(ctx, append(users, "nobody")...)
	if err := errors.Join(err, err2, err3); err != nil {
		return err
	}
	got := fmt.Sprintf("members %s, kept ", info.Properties[1].Value)
	for _, m := range page.Messages {
		got += fmt.Sprint(m.Valid.Value)
	}
	got += ", status "
	for _, s := range status {
		got += fmt.Sprint(s.Status)
	}
	if want := "members 3, kept 1110, status 3330"; got != want {
		return fmt.Errorf("got %s, want %s", got, want)
	}
	return nil
}

// bindsAcrossShards binds a user of each shard on one connection, and sends each a message.
func bindsAcrossShards(ctx context.Context, c *clustertest.Cluster, prefix string, secure *tls.Config) error {
	_, address, _ := strings.Cut(c.Node(0).Addresses()[1], "://")
	client, err := miopclient.Dial(ctx, address, secure, miopclient.Options{})
	if err != nil {
		return err
	}
	defer client.Close()
	for n := range c.Shards() {
		id := c.ClientID("m:"+prefix, n)
		if err := client.Bind(ctx, miop.BindRequest{User: []byte(id[2:]), AppID: uint32(n + 1)}); err != nil {
			return fmt.Errorf("bind %s: %w", id, err)
		}
		if _, err := c.Node(n).Publish(ctx, broker.DefaultApp, &broker.Message{TopicName: "inbox/" + id, Payload: []byte(id), QoS: 1}); err != nil {
			return err
		}
		select {
		case m := <-client.Messages():
			if string(m.Body) != id {
				return fmt.Errorf("got %+v, want the message for %s", m, id)
			}
		case <-ctx.Done():
			return fmt.Errorf("%s gets no message", id)
		}
	}
	return nil
}
