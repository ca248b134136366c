package book

import (
	"slices"
	"time"

	"github.com/weirstream/weir/schedule"
)

// Emit records an asset event that no task has produced.
type Emit struct {
	Event schedule.AssetEvent `json:"event"`
	// Version is that of the asset's table, if a commit is the cause. Each version has at most one event.
	Version *int64 `json:"version,omitempty"`
	// Previous is the version of the last event when the table was read. If another has followed, nothing happens.
	Previous int64 `json:"previous,omitempty"`
}

// keptEvents bounds the history of all asset events.
const keptEvents = 5000

func (s *State) emit(c *Emit, at int64) (any, error) {
	if c.Version != nil {
		uri := c.Event.Asset.URI
		if seen, ok := s.TableVersions[uri]; ok && (seen == *c.Version || seen != c.Previous) {
			return nil, nil
		}
		if s.TableVersions == nil {
			s.TableVersions = map[string]int64{}
		}
		s.TableVersions[uri] = *c.Version
	}
	return s.publish(c.Event, at), nil
}

// produce records the events of a try that has succeeded. Unless Airflow runs the task, those are its outlets.
func (s *State) produce(r *Run, c *End, at int64) {
	events := c.Events
	if d := s.Task(r, c.Task); !d.UsesSDK() {
		for _, a := range d.Outlets {
			events = append(events, schedule.AssetEvent{Asset: a})
		}
	}
	for _, e := range events {
		e.DAG, e.Run, e.Task, e.MapIndex = r.DAG, s.Identity(r).RunID, c.Task, c.Item-1
		s.publish(e, at)
	}
}

// publish adds an event to the history, and to the queue of each DAG that waits for it and is not paused.
func (s *State) publish(e schedule.AssetEvent, at int64) schedule.AssetEvent {
	s.LastEvent++
	e.ID, e.Time = s.LastEvent, time.UnixMicro(at).UTC()
	if e.Asset.Name == "" || e.Asset.URI == "" {
		e.Asset, _ = s.FindAsset(e.Asset)
	}
	s.Events = trimEvents(append(s.Events, e), keptEvents)
	for _, d := range s.DAGs {
		if !d.Paused && s.Definitions[d.Definition].Schedule.Assets.Wants(e) {
			d.Events = trimEvents(append(d.Events, e), schedule.MaxEvents)
		}
	}
	return e
}

// trimEvents drops a tenth of the events once there are more than limit. It drops the oldest of the assets and aliases
// that have the most, so that a busy one does not displace the only event of another.
func trimEvents(events []schedule.AssetEvent, limit int) []schedule.AssetEvent {
	if len(events) <= limit {
		return events
	}
	type source struct {
		asset schedule.Asset
		alias string
	}
	counts, newer := map[source]int{}, map[int64]int{}
	for _, e := range slices.Backward(events) {
		from := source{asset: e.Asset}
		if len(e.Aliases) > 0 {
			from = source{alias: e.Aliases[0]}
		}
		newer[e.ID] = counts[from]
		counts[from]++
	}
	slices.SortStableFunc(events, func(a, b schedule.AssetEvent) int { return newer[b.ID] - newer[a.ID] })
	events = slices.Delete(events, 0, limit/10)
	slices.SortFunc(events, func(a, b schedule.AssetEvent) int { return int(a.ID - b.ID) })
	return events
}

// FindAsset completes a reference from the assets of DAGs and events. It reports whether any of them matches.
func (s *State) FindAsset(ref schedule.Asset) (_ schedule.Asset, known bool) {
	completes := func(a schedule.Asset) bool {
		known = known || a.Matches(ref)
		return a.Matches(ref) && a.Name != "" && a.URI != ""
	}
	for _, name := range s.Names() {
		def := s.Definitions[s.DAGs[name].Definition]
		for i := range def.Tasks {
			if at := slices.IndexFunc(def.Tasks[i].Outlets, completes); at >= 0 {
				return def.Tasks[i].Outlets[at], true
			}
		}
		for _, leaf := range def.Schedule.Assets.Leaves() {
			if leaf.Asset != nil && completes(*leaf.Asset) {
				return *leaf.Asset, true
			}
		}
	}
	for _, e := range slices.Backward(s.Events) {
		if completes(e.Asset) {
			return e.Asset, true
		}
	}
	return ref, known
}
