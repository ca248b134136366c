package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/weirstream/weir/internal/model/dagdef"
)

// Assets lists the assets that DAGs declare or that have events, by name.
type Assets struct {
	Assets []AssetInfo `json:"assets" nullable:"false"`
}

// AssetInfo describes an asset and its use.
type AssetInfo struct {
	Name      string         `json:"name,omitempty"`
	URI       string         `json:"uri,omitempty"`
	Producers []string       `json:"producers,omitempty" doc:"Tasks, each as DAG/TASK."`
	Consumers []string       `json:"consumers,omitempty" doc:"The DAGs whose schedules wait for it."`
	Aliases   []string       `json:"aliases,omitempty" doc:"Under which it has had events."`
	Queued    map[string]int `json:"queued,omitempty" doc:"The number of events that have not started a run yet, by DAG."`
	Updated   time.Time      `json:"updated,omitzero" doc:"The time of its newest event."`
}

// AssetEventParams are the parameters of AssetEvents. An event must pass every filter that is given.
type AssetEventParams struct {
	Name  string `query:"name" doc:"The name of the asset."`
	URI   string `query:"uri" doc:"The URI of the asset."`
	Alias string `query:"alias" doc:"An alias under which the event was produced."`
	Limit int    `query:"limit" minimum:"0" doc:"Return only the newest events. The default is all that are kept."`
}

// AssetEvents lists events, the oldest first.
type AssetEvents struct {
	Events []dagdef.AssetEvent `json:"events" nullable:"false"`
}

// An AssetEventRequest says that an asset was updated. It needs the name or the URI of a known asset.
type AssetEventRequest struct {
	Name  string          `json:"name,omitempty"`
	URI   string          `json:"uri,omitempty"`
	Extra json.RawMessage `json:"extra,omitempty" doc:"An object of at most 4 KiB."`
}

// Assets lists the assets of all DAGs.
func (c *Client) Assets(ctx context.Context) (Assets, error) {
	return call[Assets](ctx, c, to("GET", "/dag-assets"))
}

// AssetEvents returns the recent events of assets.
func (c *Client) AssetEvents(ctx context.Context, p AssetEventParams) (AssetEvents, error) {
	return call[AssetEvents](ctx, c, to("GET", "/dag-assets/events").withQuery(p))
}

// CreateAssetEvent records an event, which may start runs.
func (c *Client) CreateAssetEvent(ctx context.Context, r AssetEventRequest) (dagdef.AssetEvent, error) {
	return call[dagdef.AssetEvent](ctx, c, to("POST", "/dag-assets/events").withBody(r))
}
