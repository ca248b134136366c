package statetable

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/objstore"
)

// visitsGraph has the operator "visits" with the key struct{Shop string; Day int8}.
func visitsGraph() dataflow.Graph {
	key := dataflow.KeyType{Kind: dataflow.KeyStruct, Fields: []dataflow.KeyType{{GoName: "Shop", Kind: "string"}, {GoName: "Day", Kind: "int8"}}}
	return dataflow.Graph{Operators: []dataflow.Operator{
		{Name: "in", Kind: dataflow.KindSource, Connector: &dataflow.Connector{Kind: "gen"}, Outputs: []string{""}},
		{
			Name: "visits", Kind: dataflow.KindOp, Keyed: true, Inputs: 1, Key: "struct{string, int8}",
			Layout: &dataflow.StateLayout{Key: key, Expiring: []string{"last page"}},
			States: []dataflow.StateInfo{
				{Name: "actor", Kind: dataflow.ValueState, Schemas: []string{`{"type":"record","name":"v","fields":[{"name":"n","type":"long"}]}`}},
				{Name: "timers", Kind: dataflow.TimerIndex, Panes: true},
				{Name: "last page", Kind: dataflow.ValueState, Schemas: []string{`"string"`}},
				{Name: "pages", Kind: dataflow.ListState, Schemas: []string{`"string"`}},
			},
		},
	}, Edges: []dataflow.Edge{{From: "in", To: "visits", Exchange: dataflow.Hash}}}
}

func bootstrap[Row any](t *testing.T, rows ...Row) (*checkpoint.Source, error) {
	t.Helper()
	schema, err := column.SchemaOf[Row]()
	must(t, err)
	batch, err := column.BatchOf(schema, rows)
	must(t, err)
	tables := map[dataflow.OperatorID]*deltalake.Snapshot{"visits": tableOf(t, batch)}
	b, err := NewBootstrap(BootstrapOptions{Pipeline: "p", Graph: visitsGraph(), KeyGroups: 4, Tables: tables, Dir: t.TempDir(), BufferBytes: 200})
	if err != nil {
		return nil, err
	}
	from := &checkpoint.Source{Objects: checkpoint.Objects{Store: objstore.NewMem(nil)}}
	from.Manifest, err = b.Copy(t.Context(), from.Objects, "imports/1")
	return from, err
}

type visitKey struct {
	Shop string `delta:"SHOP"`
	Day  int64  `delta:"day"`
}

type count struct {
	N *int32 `delta:"n"`
}

type expiringPage struct {
	Value   string    `delta:"value"`
	Expires time.Time `delta:"expires"`
}

type visitRow struct {
	Key      *visitKey            `delta:"key"`
	Actor    *count               `delta:"actor"`
	Timers   map[string]time.Time `delta:"timers"`
	LastPage *expiringPage        `delta:"last_page"`
	Pages    []string             `delta:"pages"`
}

func TestWrongTablesAreRefused(t *testing.T) {
	key, one := &visitKey{"north", 3}, &count{new(int32(1))}
	refusal := func(_ *checkpoint.Source, err error) error { return err }
	type noKey struct {
		Actor count `delta:"actor"`
	}
	type onlyKey struct {
		Key visitKey `delta:"key"`
	}
	type misspelt struct {
		Key   visitKey `delta:"key"`
		Actor struct {
			M int64 `delta:"m"`
		} `delta:"actor"`
	}
	type mistyped struct {
		Key   visitKey  `delta:"key"`
		Pages []float64 `delta:"pages"`
	}
	for want, err := range map[string]error{
		"column key: it is missing":                                      refusal(bootstrap(t, noKey{})),
		"it has no column with state":                                    refusal(bootstrap(t, onlyKey{})),
		"column actor.m: it is unknown: rename it to one of n":           refusal(bootstrap(t, misspelt{})),
		"column pages: it has the type double, but the job needs string": refusal(bootstrap(t, mistyped{})),
		"column key: it is null":                                         refusal(bootstrap(t, visitRow{Actor: one})),
		"column key.day: 300 is not an integer from -128 to 127":         refusal(bootstrap(t, visitRow{Key: &visitKey{"north", 300}})),
		`key {"shop":"north","day":3}, column actor.n: it is null`:       refusal(bootstrap(t, visitRow{Key: key, Actor: &count{}})),
		"column actor: it is null, but the key has timers":               refusal(bootstrap(t, visitRow{Key: key, Timers: map[string]time.Time{"t": {}}})),
		`key {"shop":"north","day":3} is in more than one row`:           refusal(bootstrap(t, visitRow{Key: key, Actor: one}, visitRow{Key: key, Pages: []string{"/"}})),
		`"visits": key {"shop":"north","day":3} is in more than one row`: refusal(bootstrap(t, visitRow{Key: key}, visitRow{Key: key})),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// A manifest of an older version has no layout. Its keys have no field names, and its TTLs are told by the rows.
func TestGetWithAndWithoutLayout(t *testing.T) {
	at := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	from, err := bootstrap(t,
		visitRow{&visitKey{"north", -3}, &count{new(int32(7))}, map[string]time.Time{"close": at}, &expiringPage{"/b", at}, []string{"/a", "/b"}},
		visitRow{Key: &visitKey{"south", 1}, LastPage: &expiringPage{"/expired", at.Add(-time.Hour)}})
	must(t, err)
	from.Manifest.TimeMicros = at.Add(-time.Minute).UnixMicro()
	const state = `"found":true,"state":{"actor":{"n":7},"timers":{"close":"2030-01-01T00:00:00Z"},"last page":{"value":"/b","expires":"2030-01-01T00:00:00Z"},"pages":["/a","/b"]}`
	get := func(key, want string) {
		t.Helper()
		got, err := Get(t.Context(), from, "visits", &key)
		text, _ := json.Marshal(got)
		if err != nil {
			text = []byte(err.Error())
		}
		if !strings.Contains(string(text), want) {
			t.Errorf("key %s: got %s, want %s", key, text, want)
		}
	}
	get(`{"day": -3, "Shop": "north"}`, `"key":{"shop":"north","day":-3},`+state)
	get(`["south", 1]`, `"found":false`)
	get(`{"shop": "north"}`, "day: it is missing")
	get(`{"shop": "north",`, "not valid JSON")

	b, _, err := from.Manifest.Encode()
	must(t, err)
	start := strings.Index(string(b), `,"layout":`)
	end := start + strings.Index(string(b[start:]), `"last page"]}`) + len(`"last page"]}`)
	from.Manifest, err = checkpoint.Decode(append(b[:start:start], b[end:]...))
	must(t, err)
	get(`["north", -3]`, `"key":{"f1":"north","f2":-3},`+state)
}

// The keys of flows are found by their values, however these are written.
func TestFlowKeys(t *testing.T) {
	for _, tt := range []struct{ kind, text, stored, shown string }{
		{"string", "7", "\x05\x017", `{"c":"7"}`},
		{"string", `{"c": null}`, "\x00\x04NULL", `{"c":null}`},
		{"boolean", "true", "\x01\x04true", `{"c":true}`},
		{"double", "-0.0", "\x03\x030.0", `{"c":0}`},
		{"decimal(10,2)", "7.5", "\x04\x037.5", `{"c":7.5}`},
		{"decimal(10,2)", "7.00", "\x02\x017", `{"c":7}`},
		{"date", "2026-03-01", "\x06\x0a2026-03-01", `{"c":"2026-03-01"}`},
		{"timestamp", "2026-03-01T12:00:00.5+01:00", "\x07\x152026-03-01 11:00:00.5", `{"c":"2026-03-01T11:00:00.5Z"}`},
		{"binary", "00ff", "\x05\x02\x00\xff", `{"c":"00ff"}`},
		{dataflow.KeyAny, "7.0", "\x02\x017", `{"c":{"kind":"integer","text":"7"}}`},
		{dataflow.KeyAny, `"7"`, "\x05\x017", `{"c":{"kind":"text","text":"7"}}`},
	} {
		k, err := newFlowKey([]dataflow.KeyType{{Name: "c", Kind: tt.kind}}, true)
		must(t, err)
		v, err := parseKey(k, tt.text)
		must(t, err)
		b, err := k.encode(v)
		if shown := (&operator{key: k}).keyText(b); err != nil || string(b) != tt.stored || shown != tt.shown {
			t.Errorf("%s %s is stored as %q and shown as %s, %v; want %q and %s", tt.kind, tt.text, b, shown, err, tt.stored, tt.shown)
		}
	}
}
