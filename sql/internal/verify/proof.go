package verify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
)

// recordProof ends the unknown coverage of a view of an earlier release if its newest version has passed, and brings it
// back if that differs. A failure is only a warning, because the verdict holds without it.
func (v *verifier) recordProof(ctx context.Context) {
	lake, lineage := v.checker.lake, v.checker.options.Lineage
	proves := v.Verdict == Equal && v.behavior.Doubt == "" && !v.lenient
	if lineage == nil || !proves && v.Verdict != Different ||
		!view.NeedsProof(v.stored.snapshot.Protocol(), v.stored.snapshot.Metadata()) {
		return
	}
	err := errors.Join(lake.MayChangeNow(), lake.May(ctx, pathOf(v.Name), catalog.Modify))
	if err == nil && proves {
		proof := view.Proof{Build: v.stored.record.Build, Fingerprint: v.info.Fingerprint, Inputs: lineage(v.View.Node)}
		text, _ := json.Marshal(proof) // it has only strings
		err = v.stored.store.Put(ctx, view.ProofPath, text)
	} else if err == nil {
		err = v.stored.store.Delete(ctx, view.ProofPath)
	}
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) && lake.Warn != nil {
		lake.Warn(fmt.Sprintf("the verdict is not recorded in the coverage of %s: %v", v.Name, err))
	}
}
