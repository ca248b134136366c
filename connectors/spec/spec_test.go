package spec_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
)

var shop = spec.Spec{
	Name: "shop", Kind: "shop-v1",
	Source: &spec.Source{
		Endpoint: spec.Endpoint{Options: []spec.Option{
			{Name: "queue", Stored: "queues", Type: spec.List, Required: true, Unless: "all", Dataset: "queue", Doc: "The queues. More text."},
			{Name: "all", Type: spec.Boolean, Default: "false"},
			{Name: spec.ConnectionOption, Default: "main"},
			{Name: "wait", Type: spec.Duration, Default: "1s"},
			{Name: "run", Type: spec.Command},
			{Name: "tags", Stored: "tag.", Type: spec.Map},
			{Name: "properties", Type: spec.Map},
			{Name: "login", Type: spec.Block, Options: []spec.Option{{Name: "user", Stored: "login_user", Required: true}}},
			{Name: "epoch", Type: spec.Integer, Internal: true},
		}},
		Metadata: []spec.Metadata{spec.OffsetMetadata("number", "")},
	},
	Sink: &spec.Sink{Endpoint: spec.Endpoint{Options: []spec.Option{
		{Name: "key", Type: spec.Columns}, {Name: "path", Type: spec.Template}, {Name: "labels", Stored: "label.", Type: spec.ColumnMap},
	}}},
}

// outcome returns the stored options, or each fault with the option that it names.
func outcome(options map[string]string, err error) string {
	faults, failed := errors.AsType[spec.Faults](err)
	if !failed {
		return fmt.Sprint(options)
	}
	var lines []string
	for _, f := range faults {
		lines = append(lines, f.Option+" | "+f.Text)
	}
	return strings.Join(lines, "\n")
}

// Values are plain data, here JSON. They become stored options or faults that name the option.
func TestOpenSource(t *testing.T) {
	for given, want := range map[string]string{
		`{"queue": ["a", "b"], "wait": ["1m"]}`:                           `map[queues:a,b wait:1m0s]`,
		`{"queue": ["a"], "wait": ["1.5d"]}`:                              `map[queues:a wait:36h0m0s]`,
		`{"queue": ["a"], "wait": ["1s"], "all": ["false"]}`:              `map[queues:a]`,
		`{"all": ["true"], "run": ["ls", "a,b"]}`:                         `map[all:true run:["ls","a,b"]]`,
		`{"all": ["TRUE"]}`:                                               `map[all:true]`,
		`{"queue": ["a"], "tags.x.y": ["1"], "properties.a.b": ["2"]}`:    `map[a.b:2 queues:a tag.x.y:1]`,
		`{"queue": ["a"], "login.user": ["u"], "metadata.n": ["number"]}`: `map[login_user:u queues:a]`,

		`{}`:                                          `queue | shop needs queue: the queues`,
		`{"queue": [""]}`:                             `queue | queue is empty`,
		`{"queue": ["a"], "wiat": ["1s"]}`:            `wiat | shop has no option "wiat": did you mean "wait"?`,
		`{"queue": ["a"], "wait": ["0s"]}`:            `wait | wait is "0s": want a duration such as 500ms or 10s`,
		`{"queue": ["a"], "wait": ["1s", "2s"]}`:      `wait | wait takes one value, not 2`,
		`{"queue": ["a"], "login": null}`:             `login.user | login needs user`,
		`{"queue": ["a"], "tags": ["x"]}`:             `tags | tags takes names with their values, not a single value`,
		`{"queue": ["a"], "properties.epoch": ["1"]}`: `properties.epoch | "epoch" is not one of the properties, whose names contain a dot`,
		`{"queue": ["a"], "metadata.n": ["size"]}`:    `metadata.n | shop has no metadata "size": it has number`,
		`{"queue": ["a"], "metadata.id": ["number"]}`: `metadata.id | id is a field of the records already: give the metadata column another name`,
		`{"queue": ["a"], "epoch": ["1"]}`:            `epoch | shop has no option "epoch": it has queue, all, connection, wait, run, tags, properties, login, metadata`,

		`{"queue": ["a"], "login.user": ["u"], "login.usr": ["u"]}`: `login.usr | login has no option "usr": did you mean "user"?`,
	} {
		var values spec.Values
		if err := json.Unmarshal([]byte(given), &values); err != nil {
			t.Fatal(err)
		}
		in, err := spec.NewRegistry(shop).Source("shop").Open(values, []column.Field{column.Col("id", column.Of(column.KindLong))})
		if got := outcome(in.Options, err); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", given, got, want)
		}
	}
}

func TestDatasets(t *testing.T) {
	in, err := spec.NewRegistry(shop).Source("shop").Open(spec.Values{"queue": {"a", "b"}}, nil)
	if got, want := fmt.Sprint(in.Datasets()), "[{queue a main} {queue b main}]"; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

// The columns that options name are known before the sink is opened, and opening refuses rows that lack one.
func TestSinkColumns(t *testing.T) {
	sink := spec.NewRegistry(shop).Sink("shop")
	values := spec.Values{"key": {"a", "b"}, "path": {"x/{b}/{c}"}, "labels.team": {"a"}}
	if got, want := fmt.Sprint(sink.Columns(values)), "[{key a} {key b} {path b} {path c} {labels.team a}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	text := column.Of(column.KindString)
	out, err := sink.Open(values, spec.Rows{Schema: column.NewSchema(column.Col("a", text), column.Col("b", text))})
	if got, want := outcome(out.Options, err), `path | path names the column "c", which the rows do not have`; got != want || out.Stream().Err == nil {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWithLeavesRegistryUnchanged(t *testing.T) {
	empty := spec.NewRegistry()
	if _, ok := empty.With(shop).SinkDrivers()["shop-v1"]; !ok || empty.Sink("shop") != nil {
		t.Errorf("the new registry has the driver: %v; the old one has the sink: %v", ok, empty.Sink("shop") != nil)
	}
}

// An interval is held as a long, which a sink would write without its unit.
func TestSinkRefusesIntervals(t *testing.T) {
	rows := spec.Rows{Schema: column.NewSchema(column.Col("wait", column.IntervalOf(column.Days, column.Seconds)))}
	_, err := spec.NewRegistry(shop).Sink("shop").Open(nil, rows)
	if got := outcome(nil, err); !strings.Contains(got, `column "wait" is an interval day to second, which no sink can store`) {
		t.Error(got)
	}
}
