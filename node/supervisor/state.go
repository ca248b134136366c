package supervisor

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

const assetStates = "schedules/airflow/assets/"

// A stateEntry is one value of task_state_store or asset_state_store.
type stateEntry struct {
	Value   json.RawMessage `json:"value"`
	Expires time.Time       `json:"expires,omitzero"`
}

// stateStore answers the requests {Get,Set,Delete,Clear}{Task,Asset}StateStore. The state of a task instance is shared
// by its tries.
func (x *session) stateStore(ctx context.Context, q *request) (any, error) {
	scope, folder := "Task", path.Dir(x.folder)+"/state/"
	if q.Name != "" {
		scope, folder = "Asset", assetStates+segment(q.Name)+"/"
	} else if q.URI != "" {
		found, err := x.assets.find(ctx, q)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("no DAG produces or waits for the asset %s: refer to it by its name", q.URI)
		}
		scope, folder = "Asset", assetStates+segment(found[0].Name)+"/"
	}
	v, key := x.settings.values, folder+segment(q.Key)
	switch verb, _, _ := strings.Cut(q.Type, scope); verb {
	case "Get":
		var entry stateEntry
		stored, err := v.get(ctx, key)
		if stored != nil {
			err = json.Unmarshal(stored, &entry)
		}
		if stored == nil || !entry.Expires.IsZero() && entry.Expires.Before(clock.Wall().Now()) {
			return errorResponse(strings.ToUpper(scope)+"_STORE_NOT_FOUND", q.Key), err
		}
		return object{"type": scope + "StateStoreResult", "value": entry.Value}, err
	case "Set":
		entry, err := json.Marshal(stateEntry{q.Value, q.ExpiresAt})
		if err != nil {
			return nil, err
		}
		return okResponse(), v.put(ctx, key, entry)
	case "Delete":
		return okResponse(), v.store.Delete(ctx, key)
	case "Clear":
		for info, err := range objstore.All(ctx, v.store, folder, "") {
			if err == nil {
				err = v.store.Delete(ctx, info.Key)
			}
			if err != nil {
				return nil, err
			}
		}
		return okResponse(), nil
	}
	return nil, fmt.Errorf("unknown request %s", q.Type)
}
