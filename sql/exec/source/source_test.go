package source

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
)

var longType = column.Of(column.KindLong)

func TestAnEventTimeParsesOnlyItsFields(t *testing.T) {
	inner := column.StructOf(column.Col("at", longType), column.Col("other", longType))
	fields := []column.Field{column.Col("id", longType), column.Col("head", inner), column.Col("body", inner)}
	got := column.StructOf(pruneFields([][]string{{"body"}, {"head", "at"}, {"body", "at"}}, fields)...)
	want := column.StructOf(column.Col("head", column.StructOf(column.Col("at", longType))), column.Col("body", inner))
	if !got.Equal(want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTheSampleIsFilledAgainEachMinute(t *testing.T) {
	now := clock.NewFake(time.Unix(100, 0))
	s := &sampler{clock: now}
	got := []int{s.take(samplesPerMinute - 1), s.take(5), s.take(5)}
	now.Advance(time.Minute)
	got = append(got, s.take(2*samplesPerMinute))
	if want := []int{samplesPerMinute - 1, 1, 0, samplesPerMinute}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestProvenanceColumnsComeAndGo(t *testing.T) {
	in := column.NewBatch(column.NewSchema(column.Col("id", longType)))
	in.Columns[0].AppendLong(7)
	in.Len = 1
	n, err := new(plan.Node).With(plan.Provenance{}, &plan.Node{Schema: in.Schema})
	if err != nil {
		t.Fatal(err)
	}
	for want, from := range map[string]*record.Origin{
		"orders 3:42":    {Source: "orders", Split: "3", Offset: 42},
		"totals several": {Source: "totals", Split: "several", Offset: -1},
	} {
		r := Row{Batch: in, From: from}
		r.Batch = withProvenance(n.Schema, operator.RunOf(r), []Row{r})
		if got := r.Value(1).Text(); got != want || operator.RowText(r) != `{"id":7}` {
			t.Errorf("the origin is %q, and a dead letter would have %s", got, operator.RowText(r))
		}
	}
}

// Options hold the values of secrets under the names of their references.
func TestTheSampleSinkLearnsTheSecretsToHide(t *testing.T) {
	options := map[string]string{"table": "t", secretPrefix + "secret:a": "hunter2", secretPrefix + "secret:b": "secret:b"}
	table, secrets := redactingDriver{}.splitOptions(dataflow.Connector{Options: options})
	if !maps.Equal(table.Options, map[string]string{"table": "t"}) ||
		!maps.Equal(secrets, map[string]string{"hunter2": "secret:a"}) {
		t.Errorf("the table gets %v, and the secrets are %v", table.Options, secrets)
	}
}
