package queries

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/stream/spi"
)

// fakeTopic is the driver of a source that may have lost records.
type fakeTopic struct {
	spi.SourceDriver
	exclusive bool  // no second reader gets its records
	gap       error // of CheckHistory
	lost      string
}

func (f fakeTopic) Rereadable(dataflow.Connector) bool { return !f.exclusive }

func (f fakeTopic) CheckHistory(context.Context, spi.Env, []dataflow.SplitState) error { return f.gap }

func (f fakeTopic) LostHistory(context.Context, spi.Env, []dataflow.SplitState, bool) (string, error) {
	return f.lost, nil
}

func (fakeTopic) Counts(read []dataflow.SplitState) (spec.Counts, error) {
	return spec.Counts{read[0].Split: {Next: 9, Records: 7}}, nil
}

func TestAReplayExpectsTheCountsOfTheOldReader(t *testing.T) {
	const counts = `{"in/0":{"from":0,"next":9,"records":7}}`
	source := func(name dataflow.OperatorID, expected string) dataflow.Graph {
		op := dataflow.Operator{Name: name, Connector: &dataflow.Connector{Kind: "topic", Options: map[string]string{}}}
		setExpected(&op, expected)
		return dataflow.Graph{Operators: []dataflow.Operator{op}}
	}
	for _, tt := range []struct {
		name, unfinished, want string
		consent                []string
		byKey                  bool
	}{
		{name: "by default", want: counts},
		{name: "with consent for one table", consent: []string{"a"}, want: counts},
		{name: "with consent for all", consent: []string{"a", "b"}},
		{name: "a keyed table", byKey: true},
		{name: "after a rebuild that has failed", unfinished: "older", want: "older"},
	} {
		q := plannerOf(fakeJobs{}, spec.Spec{Name: "topic", Source: &spec.Source{Driver: fakeTopic{}}})
		r := Rereads{q: q, from: manifestOf(stored.Input{Name: "in", Splits: []stored.Split{{Name: "in/0"}}})}
		s := jobmanager.Submission{Request: jobmanager.Request{LoseHistory: tt.consent}, Graph: source("in@2", "")}
		scan := change.Reread{Scan: "in@2", Replaces: "in", ByKey: tt.byKey}
		err := r.expectCounts(&s, new(source("in", tt.unfinished)), scan, "a", "b")
		if got := expectedOf(&s.Graph.Operators[0]); got != tt.want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", tt.name, got, err, tt.want)
		}
	}
}

// A table is computed again only from a source that has all its records, or with the user's consent to the loss.
func TestReplayNeedsAllRecordsOrConsent(t *testing.T) {
	gap, down := spec.HistoryGap{Cause: "retention has deleted records"}, errors.New("the broker is down")
	for _, tt := range []struct {
		topic         fakeTopic
		without, with string // the errors without and with consent
	}{
		{fakeTopic{}, "<nil>", "<nil>"},
		{fakeTopic{gap: gap}, "--lose-history totals gives up", "<nil>"},
		{fakeTopic{lost: "compacted records"}, "would not read compacted records", "<nil>"},
		{fakeTopic{gap: down}, "the broker is down", "the broker is down"},
		{fakeTopic{exclusive: true}, "does not keep its records", "does not keep its records"},
	} {
		q := plannerOf(fakeJobs{}, spec.Spec{Name: "topic", Source: &spec.Source{Driver: tt.topic}})
		r := Rereads{q: q, from: new(checkpoint.Manifest)}
		scan := change.Reread{Scan: "in@2", Table: "in", Twin: "in", Replaces: "in"}
		var s jobmanager.Submission
		s.Graph.Operators = []dataflow.Operator{
			{Name: "in@2", Kind: dataflow.KindSource, Connector: &dataflow.Connector{Kind: "topic"}},
		}
		for _, want := range []string{tt.without, tt.with} {
			err := errors.Join(r.checkReplay(t.Context(), &s, scan, "totals"), r.checkConsent(t.Context(), &s, scan, "totals"))
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%+v, consent for %v: got %v, want %s", tt.topic, s.LoseHistory, err, want)
			}
			s.LoseHistory = []string{"totals"}
		}
	}
}
