package web

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// What a viewer gets of assets and their events. The name of an asset is often its URI.
var (
	assetFields      = fields{"name": location, "uri": location}.showing("producers", "consumers", "aliases", "queued", "updated")
	assetEventFields = fields{"asset": assetFields.filter}.showing("aliases", "time", "dag", "run_id", "task")
)

// assetUses collects the uses of each asset and of each reference to one.
type assetUses map[schedule.Asset]*api.AssetInfo

func (u assetUses) of(a schedule.Asset) *api.AssetInfo {
	if u[a] == nil {
		u[a] = &api.AssetInfo{Name: a.Name, URI: a.URI, Queued: map[string]int{}}
	}
	return u[a]
}

func (u assetUses) collect(s *book.State) {
	waiting := map[string][]string{} // DAGs, by alias
	for name, d := range s.DAGs {
		def := s.Definitions[d.Definition]
		for i := range def.Tasks {
			for _, a := range def.Tasks[i].Outlets {
				u.of(a).Producers = append(u.of(a).Producers, name+"/"+def.Tasks[i].Name)
			}
		}
		for _, leaf := range def.Schedule.Assets.Leaves() {
			if leaf.Asset == nil {
				waiting[leaf.Alias] = append(waiting[leaf.Alias], name)
			} else {
				u.of(*leaf.Asset).Consumers = append(u.of(*leaf.Asset).Consumers, name)
			}
		}
		for _, e := range d.Events {
			u.of(e.Asset).Queued[name]++
		}
	}
	for _, e := range s.Events {
		v := u.of(e.Asset)
		v.Updated = e.Time
		for _, alias := range e.Aliases {
			v.Producers = append(v.Producers, e.DAG+"/"+e.Task)
			if !slices.Contains(v.Aliases, alias) {
				v.Aliases, v.Consumers = append(v.Aliases, alias), append(v.Consumers, waiting[alias]...)
			}
		}
	}
}

// resolve moves the uses of references to the assets that they refer to.
func (u assetUses) resolve() {
	var resolved []schedule.Asset
	for a, v := range u {
		for _, ref := range []schedule.Asset{{Name: a.Name}, {URI: a.URI}} {
			other := u[ref]
			if other == nil || ref == a {
				continue
			}
			v.Producers, v.Consumers = append(v.Producers, other.Producers...), append(v.Consumers, other.Consumers...)
			for dag, n := range other.Queued {
				v.Queued[dag] += n
			}
			if other.Updated.After(v.Updated) {
				v.Updated = other.Updated
			}
			resolved = append(resolved, ref)
		}
	}
	for _, ref := range resolved {
		delete(u, ref)
	}
}

func (a dagAPI) assets(*http.Request) (api.Assets, error) {
	uses, all := assetUses{}, []api.AssetInfo{}
	a.c.Book().Look(uses.collect)
	uses.resolve()
	for _, v := range uses {
		for _, names := range []*[]string{&v.Producers, &v.Consumers, &v.Aliases} {
			slices.Sort(*names)
			*names = slices.Compact(*names)
		}
		all = append(all, *v)
	}
	slices.SortFunc(all, func(x, y api.AssetInfo) int { return cmp.Or(cmp.Compare(x.Name, y.Name), cmp.Compare(x.URI, y.URI)) })
	return api.Assets{Assets: all}, nil
}

func (a dagAPI) assetEvents(_ *http.Request, p api.AssetEventParams) (api.AssetEvents, error) {
	events, asset := []schedule.AssetEvent{}, schedule.Asset{Name: p.Name, URI: p.URI}
	a.c.Book().Look(func(s *book.State) {
		for _, e := range s.Events {
			if (asset == schedule.Asset{} || asset.Matches(e.Asset)) && (p.Alias == "" || slices.Contains(e.Aliases, p.Alias)) {
				events = append(events, e)
			}
		}
	})
	if p.Limit > 0 {
		events = events[max(0, len(events)-p.Limit):]
	}
	return api.AssetEvents{Events: events}, nil
}

func (a dagAPI) createAssetEvent(r *http.Request, q api.AssetEventRequest) (schedule.AssetEvent, error) {
	e := schedule.AssetEvent{Asset: schedule.Asset{Name: q.Name, URI: q.URI}, Extra: q.Extra, MapIndex: -1}
	if err := e.Check(); err != nil {
		return e, api.Wrap(api.InvalidRequest, err)
	}
	known := false
	a.c.Book().Look(func(s *book.State) { e.Asset, known = s.FindAsset(e.Asset) })
	if !known {
		return e, api.Errorf(api.NotFound, "there is no asset %q: weir dag assets shows all assets", e.Asset)
	}
	note(r, "name", e.Asset.String())
	answer, err := a.c.Schedules().Do(book.Command{Emit: &book.Emit{Event: e}}) // an asset is known only at the level that has events
	e, _ = answer.(schedule.AssetEvent)
	return e, err
}
