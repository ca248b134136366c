package erasures

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
)

// A later version must continue an erasure from these objects.
func TestErasedStateIsFrozen(t *testing.T) {
	var r erasure.Record
	r.ID, r.Steps = 7, []model.ErasureStep{{Action: model.EraseState, Job: "a b", Began: time.UnixMicro(9)}}
	var s erasedState
	err := json.Unmarshal([]byte(`{"epoch":3,"unreached":[{"kind":"state","name":"n","reason":"r","cure":"c"}]}`), &s)
	const want = "_erasures/jobs/7/a%20b/9.json{3 [{state n r c}]}_erasures/work/7/values.json"
	if got := fmt.Sprint(erasedStatePath(&r, "a b"), s, erasureScratch(7)+stagedValues); err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
