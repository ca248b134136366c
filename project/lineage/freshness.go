package lineage

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/tablename"
)

// HasFreshness reports whether a dataset tells when its rows last changed.
func HasFreshness(d api.Dataset) bool {
	_, _, inLake := tablename.Split(d.Name)
	return d.Kind == api.TopicDataset || d.Kind == api.TableDataset && inLake
}

// Written returns the outputs of a resource that meet a condition, without its dead-letter queue.
func Written(r *api.Resource, meet func(api.Output) bool) (all []api.Dataset) {
	for _, o := range r.Outputs {
		if o.Mode != api.WriteDeadLetters && (meet == nil || meet(o)) {
			all = append(all, o.Dataset)
		}
	}
	slices.SortFunc(all, api.Dataset.Compare)
	return slices.Compact(all)
}

// CheckAlertRules refuses a rule about staleness that could never fire.
func CheckAlertRules(p *api.Project) error {
	fresh := map[string]bool{}
	for i, r := range p.Resources {
		fresh[r.Name] = fresh[r.Name] || r.Kind == api.JobResource && slices.ContainsFunc(Written(&p.Resources[i], nil), HasFreshness)
	}
	for _, rule := range p.Alerts {
		blind := map[string]bool{}
		for _, d := range rule.Datasets {
			blind[d.String()] = !HasFreshness(d)
		}
		for _, job := range rule.Jobs {
			blind["the outputs of job "+job] = !fresh[job] && !rule.RestartLoop
		}
		if maps.DeleteFunc(blind, func(_ string, is bool) bool { return !is }); rule.StaleAfter > 0 && len(blind) > 0 && len(p.Resources) > 0 {
			return api.Errorf(api.Refused, "an alert has stale_after for %s, but only topics and tables of the lake tell when they last changed: watch one of their inputs instead",
				strings.Join(slices.Sorted(maps.Keys(blind)), ", "))
		}
	}
	return nil
}
