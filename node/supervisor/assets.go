package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/schedule"
)

// assets answers the requests about assets and their events.
type assets struct{ client *api.Client }

// find returns the assets with the name, the URI or the alias of a request.
func (a assets) find(ctx context.Context, q *request) ([]api.AssetInfo, error) {
	all, err := patiently(ctx, func() (api.Assets, error) { return a.client.Assets(ctx) })
	return slices.DeleteFunc(all.Assets, func(x api.AssetInfo) bool {
		return q.Name != "" && q.Name != x.Name || q.URI != "" && q.URI != x.URI || q.Alias != "" && !slices.Contains(x.Aliases, q.Alias)
	}), err
}

// assetOf returns what all of the SDK's forms of an asset have. Weir keeps neither its group nor its extra.
func assetOf(name, uri string) object {
	return object{"name": cmp.Or(name, uri), "uri": cmp.Or(uri, name), "extra": object{}}
}

func (a assets) get(ctx context.Context, q *request) (any, error) {
	found, err := a.find(ctx, q)
	all := []object{}
	for _, x := range found {
		asset := assetOf(x.Name, x.URI)
		asset["type"], asset["group"] = "AssetResult", "asset"
		all = append(all, asset)
	}
	switch {
	case q.Type == "GetAssetsByAlias":
		return object{"type": "AssetsByAliasResult", "assets": all}, err
	case len(all) == 0:
		return errorResponse("ASSET_NOT_FOUND", q.Name+q.URI), err
	}
	return all[0], nil
}

func eventOf(e *schedule.AssetEvent, asset object) object {
	return object{
		"asset": asset, "extra": orEmpty(e.Extra), "timestamp": e.Time,
		"source_dag_id": orNone(e.DAG), "source_run_id": orNone(e.Run), "source_task_id": orNone(e.Task), "source_map_index": e.MapIndex,
	}
}

func consumedEvents(events []schedule.AssetEvent) []object {
	all := []object{}
	for _, e := range events {
		event, aliases := eventOf(&e, assetOf(e.Asset.Name, e.Asset.URI)), []object{}
		for _, name := range e.Aliases {
			aliases = append(aliases, object{"name": name})
		}
		event["source_aliases"] = aliases
		all = append(all, event)
	}
	return all
}

func (a assets) events(ctx context.Context, q *request) (any, error) {
	found, err := patiently(ctx, func() (api.AssetEvents, error) {
		return a.client.AssetEvents(ctx, api.AssetEventParams{Name: q.Name, URI: q.URI, Alias: q.Alias})
	})
	if !q.Ascending {
		slices.Reverse(found.Events)
	}
	all := []object{}
	for _, e := range found.Events {
		if e.Time.Before(q.After) || !q.Before.IsZero() && e.Time.After(q.Before) || q.Limit > 0 && len(all) == q.Limit {
			continue
		}
		asset := assetOf(e.Asset.Name, e.Asset.URI)
		event := eventOf(&e, asset)
		asset["group"], event["id"], event["created_dagruns"] = "asset", e.ID, []object{}
		all = append(all, event)
	}
	return object{"type": "AssetEventsResult", "asset_events": all}, err
}

// outlets is the part of SucceedTask that says which assets the task has updated.
type outlets struct {
	Declared []outlet      `json:"task_outlets"`
	Events   []outletEvent `json:"outlet_events"`
}

type outlet struct {
	schedule.Asset
	Type string `json:"type"`
}

type outletEvent struct {
	Asset     schedule.Asset  `json:"dest_asset_key"`
	Alias     string          `json:"source_alias_name"`
	Extra     json.RawMessage `json:"extra"`
	Partition string          `json:"partition_key"`
}

const aliasOutlet = "AssetAlias"

// events returns one event for each declared asset, and one for each asset and extra that the task added to its
// declared aliases.
func (o *outlets) events() (all []schedule.AssetEvent, err error) {
	extras, aliased := map[schedule.Asset]json.RawMessage{}, map[[3]string]int{}
	for _, e := range o.Events {
		switch {
		case e.Partition != "":
			return nil, fmt.Errorf("the task gave the asset %s a partition key, which Weir does not support: put it into the event's extra", e.Asset.Name)
		case e.Alias == "":
			for _, ref := range []schedule.Asset{e.Asset, {Name: e.Asset.Name}, {URI: e.Asset.URI}} {
				extras[ref] = e.Extra
			}
		case slices.Contains(o.Declared, outlet{schedule.Asset{Name: e.Alias}, aliasOutlet}):
			key := [3]string{e.Asset.Name, e.Asset.URI, string(e.Extra)}
			if _, seen := aliased[key]; !seen {
				aliased[key] = len(all)
				all = append(all, schedule.AssetEvent{Asset: e.Asset, Extra: orEmpty(e.Extra)})
			}
			all[aliased[key]].Aliases = append(all[aliased[key]].Aliases, e.Alias)
		}
	}
	for _, d := range o.Declared {
		if d.Type != aliasOutlet {
			all = append(all, schedule.AssetEvent{Asset: d.Asset, Extra: extras[d.Asset]})
		}
	}
	return all, nil
}
