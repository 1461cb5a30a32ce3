package cluster

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// maxAddresses is how many addresses of one name are used. Each node may have one of each IP version.
const maxAddresses = 2 * placement.MaxMembers

// lookUp returns the addresses that HOST:PORT stands for now, those of IPv4 first.
func lookUp(ctx context.Context, address string) ([]netip.AddrPort, error) {
	if literal, err := netip.ParseAddrPort(address); err == nil {
		return []netip.AddrPort{literal}, nil
	}
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", service)
	if err != nil {
		return nil, err
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	all := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		all[i] = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	all = slices.Compact(all)
	return all[:min(len(all), maxAddresses)], nil
}

// reply is the result of a hello to one address of an entry of the join list.
type reply struct {
	answer
	address netip.AddrPort // not valid if the name does not resolve
	err     error
}

// askEach looks an entry of the join list up, and sends a hello to each of its addresses.
func (c *Cluster) askEach(entry string) []reply {
	ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
	defer cancel()
	addresses, err := lookUp(ctx, entry)
	if err != nil {
		return []reply{{err: err}}
	}
	replies := make([]reply, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() {
			a, err := c.ask(c.ctx, address.String(), request{Op: opHello})
			replies[i] = reply{answer: a, address: address, err: err}
		})
	}
	asking.Wait()
	return replies
}

// seedsOf returns the nodes behind an entry of the join list, each once. A silent address counts as a node, because
// a member of a cluster may be there. It does not count if it is likely to be a second address of a node that has answered.
func seedsOf(entry string, replies []reply) (seeds []placement.Seed) {
	for _, r := range replies {
		repeats := slices.ContainsFunc(seeds, func(s placement.Seed) bool { return s.Member == r.From.Member })
		second := slices.ContainsFunc(replies, func(o reply) bool {
			return o.err == nil && (o.address.Addr().Is4() != r.address.Addr().Is4() || namesNode(entry, o.From.Member))
		})
		switch {
		case r.err == nil && !repeats:
			seeds = append(seeds, placement.Seed{Member: r.From.Member, Sees: r.Sees})
		case r.err != nil && !second:
			seeds = append(seeds, placement.Seed{Why: r.whySilent(entry)})
		}
	}
	return seeds
}

// whySilent explains the error, in words that are the same for each attempt.
func (r reply) whySilent(entry string) string {
	switch {
	case !r.address.IsValid():
		return "the name does not resolve"
	case errors.Is(r.err, syscall.ECONNREFUSED):
		return "nothing listens for links at " + linkAddress(r.address.String())
	case r.address.String() != entry:
		return "at " + r.address.String()
	}
	return ""
}

// namesNode reports whether an entry of the join list that leads to m can lead to no other node. That is so for an IP
// address, localhost, the address that m advertises, and a name that begins with m's. Any other name may get more addresses.
func namesNode(entry string, m placement.Member) bool {
	host, _, _ := net.SplitHostPort(strings.ToLower(entry))
	_, err := netip.ParseAddr(host)
	return err == nil || host == "localhost" || strings.EqualFold(entry, m.Address) || strings.HasPrefix(host+".", strings.ToLower(m.ID.Name())+".")
}
