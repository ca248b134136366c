package dagdef

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// RunInfo describes a run in Airflow's terms.
type RunInfo struct {
	DAG           string          `json:"dag"`
	ID            string          `json:"run"`
	AirflowID     string          `json:"run_id"`   // such as scheduled__2026-01-31T00:00:00+00:00
	Type          string          `json:"run_type"` // scheduled, manual, backfill or asset_triggered
	State         string          `json:"state"`    // queued, running, success or failed
	LogicalDate   time.Time       `json:"logical_date,omitzero"`
	IntervalStart time.Time       `json:"data_interval_start,omitzero"`
	IntervalEnd   time.Time       `json:"data_interval_end,omitzero"`
	RunAfter      time.Time       `json:"run_after"`
	Began         time.Time       `json:"start_date"`
	Ended         time.Time       `json:"end_date,omitzero"`
	Conf          json.RawMessage `json:"conf,omitempty"` // an object
	// Parameters were given to the run as text. They are added to Conf with the types of the DAG's params.
	Parameters map[string]string `json:"parameters,omitempty"`
	Events     []AssetEvent      `json:"asset_events,omitempty"` // that started the run
}

// An AssetEvent says that an asset was updated. A task reports Asset, Aliases and Extra, and the scheduler adds
// the rest.
type AssetEvent struct {
	Asset   Asset           `json:"asset"`
	Aliases []string        `json:"aliases,omitempty"`
	Extra   json.RawMessage `json:"extra,omitempty"` // an object

	ID       int64     `json:"id,omitempty"`
	Time     time.Time `json:"time,omitzero"`
	DAG      string    `json:"dag,omitempty"`
	Run      string    `json:"run_id,omitempty"` // RunInfo.AirflowID
	Task     string    `json:"task,omitempty"`
	MapIndex int       `json:"map_index,omitempty"`
}

// plainDollars rewrites the escaped dollar sign with which the placeholder of a secret starts in stored JSON.
var plainDollars = strings.NewReplacer(`\\`, `\\`, `\u0024`, `$`)

// PlainObject checks that JSON is an object of at most limit bytes, and returns it in a form in which nothing stands for
// a secret. It returns nil for no text and for null.
func PlainObject(raw json.RawMessage, limit int) (json.RawMessage, error) {
	var compact bytes.Buffer
	switch err := json.Compact(&compact, raw); {
	case len(raw) == 0 || compact.String() == "null":
		return nil, nil
	case err != nil || compact.Bytes()[0] != '{':
		return nil, errors.New(`want a JSON object, such as {"region": "north"}`)
	case compact.Len() > limit:
		return nil, fmt.Errorf("it has %d bytes, and the limit is %d: store the data in a file, and pass its name", compact.Len(), limit)
	}
	return json.RawMessage(plainDollars.Replace(compact.String())), nil
}

// Next asks for another process of the same try, which gets State.
type Next struct {
	// Deferred says that the process only waits for an event. It uses no slot of a node or a pool, and starts again
	// elsewhere, without a retry, if its node is lost.
	Deferred bool            `json:"deferred,omitempty"`
	State    json.RawMessage `json:"state"` // at most MaxResult bytes
}
