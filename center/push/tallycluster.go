package push

import "github.com/holdfast-mqtt/holdfast/internal/usage"

// reportedPeriods is how many of its oldest periods a shard reports for each App. So many can be removed in one round.
const reportedPeriods = 32

// reportTally tells the cluster how many receipts this shard has, and how old the oldest are.
func (s *Service) reportTally() {
	if s.tally.part == nil {
		return
	}
	values := make(map[usage.Key]int64)
	for app, list := range s.tally.portions(s.cfg.Now().UnixMilli()) {
		values[usage.Key{Kind: usage.Receipts, App: app}] = int64(sumOf(list))
		for _, of := range list[:min(len(list), reportedPeriods)] {
			values[usage.Key{Kind: usage.OldReceipts, App: app, Item: of.period}] = int64(of.values)
		}
	}
	s.tally.part.Set(values)
}

// excessInCluster returns how many values of each App this shard must remove. The oldest periods of the cluster go
// first. Within a period, each shard removes the same fraction. For a single node it returns nil.
func (s *Service) excessInCluster() map[string]int {
	if s.tally.part == nil {
		return nil
	}
	s.reportTally()
	totals := s.cfg.Usage.Totals(usage.Receipts)
	oldest := make(map[string][]portion)
	for k, n := range s.cfg.Usage.Totals(usage.OldReceipts) {
		oldest[k.App] = append(oldest[k.App], portion{k.Item, int(n)})
	}
	here := make(map[string]int)
	for app, own := range s.tally.portions(s.cfg.Now().UnixMilli()) {
		excess := excessOf(int(totals[usage.Key{Kind: usage.Receipts, App: app}]), s.cfg.MaxReceipts*valuesEach)
		all := oldest[app]
		sortPortions(all)
		for _, of := range all[:min(len(all), reportedPeriods)] {
			n := min(excess, of.values)
			if len(own) > 0 && own[0].period == of.period {
				here[app] += int(int64(min(own[0].values, of.values)) * int64(n) / int64(of.values))
				own = own[1:]
			}
			excess -= n
		}
	}
	return here
}
