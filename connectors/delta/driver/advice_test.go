package driver

import (
	"testing"

	"github.com/weirstream/weir/connectors/delta"
	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/deltalake"
)

// Errors of a source that reads JSON rows, as those of flows do, name the setting that a flow file has.
func TestErrorsNameFlowSettings(t *testing.T) {
	type row = filesdecl.Line[[]byte]
	s := newStage(t)
	table := s.lake(nil)
	s.add(table, items(0, 9))
	must(table.Delete(t.Context(), must(deltalake.ParseExpr("id = 3"))))
	e := env[row](s, 0, 1)
	e.Settings = map[string]string{"lake.root": s.folder}

	e.Connector.Options = filesdecl.Lines(delta.ReadJSON("gold.t", delta.Changes())).Options
	_, err := Source{}.Open(t.Context(), e, nil, maker[row]{})
	expect(t, err, "or remove changes: feed from the source")

	e.Connector.Options = filesdecl.Lines(delta.ReadJSON("gold.t", delta.Once())).Options
	e.Connector.Options["start_version"] = "1"
	r := openReader[row](s, e, nil)
	defer r.Close()
	err = nil
	for b := batchOf[row](); err == nil && !r.Ended(); {
		b.Reset()
		if _, _, err = r.Poll(b, 100, nil); err == nil && b.Len() == 0 && !r.Ended() {
			<-s.wake
		}
	}
	expect(t, err, "version 2 changes or removes rows, and this source reads appends only: set changes: skip")
}
