package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// Each seed is a running project with ten edits, each of which is one weir apply. The seed decides the edits, the input
// and the victims of kills, but not the timing. docs/internals/testing.md has the method and the variables.
func TestRandomEdits(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	duck, off := newGraphDatabase(t).oracle, strings.Split(os.Getenv("WEIR_EDIT_OFF"), ",")
	results := os.Getenv("WEIR_EDIT_RESULTS")
	if results == "" {
		results = filepath.Join(t.TempDir(), "results")
	}
	file := must(os.OpenFile(results, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644))(t)
	t.Cleanup(func() {
		rig.Check(t, file.Close())
		reportEdits(t, results)
	})
	for seed := range seeds(t, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			counts := map[string]int{}
			t.Cleanup(func() {
				counts[outcomeOfEdits(t)]++
				rig.Check(t, json.NewEncoder(file).Encode(editResult{seed, counts}))
			})
			w := newEditWorld(t, duck, seed, off)
			counts = w.counts
			defer w.explainFailure()
			w.logf("WEIR_VIEW_SEEDS=%d-%[1]d repeats this history", seed)
			for _, e := range randomEdits(seed, off) {
				w.play(e)
			}
		})
	}
}

// An editResult is a line of the file that WEIR_EDIT_RESULTS names.
type editResult struct {
	Seed   uint64
	Counts map[string]int
}

func outcomeOfEdits(t *testing.T) string {
	outcome := "histories passed"
	if t.Failed() {
		outcome = "histories FAILED"
	}
	for _, name := range []string{"EDIT_PROGRAM", "STORE_LATENCY", "POSTGRES", "REDIS", "EDIT_OFF"} {
		if os.Getenv("WEIR_"+name) != "" {
			outcome += ", WEIR_" + name
		}
	}
	return outcome
}

// reportEdits prints the sums of a file of results.
func reportEdits(t *testing.T, path string) {
	sums := map[string]int{}
	for text := range strings.Lines(rig.ReadFile(t, path)) {
		var result editResult
		rig.Check(t, json.Unmarshal([]byte(text), &result))
		for what, n := range result.Counts {
			sums[what] += n
		}
	}
	for _, what := range slices.Sorted(maps.Keys(sums)) {
		fmt.Fprintf(t.Output(), "%6d %s\n", sums[what], what)
	}
}

// The negative controls of TestRandomEdits. A sink keeps a stale key, and a view loses history against its plan.
func TestRandomEditsNoticeFaults(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	w := newEditWorld(t, newGraphDatabase(t).oracle, 0, []string{"kill-node", "kill-client"})
	defer w.explainFailure()
	expect := func(got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
	before := firstDraft(rand.New(rand.NewPCG(0, 0)))
	w.play(edit{kind: "create", draft: before})
	w.play(edit{kind: "nothing", draft: before})
	w.sinks.put("online", -2)
	testenv.Eventually(t, "the stale key to be noticed", func() bool { return errors.Is(w.compare(), errWrongRows) })

	w.expire()
	e := edit{kind: "add-column", draft: before.clone()}
	view := e.draft.dataset("events")
	view.columns = append(view.columns, draftColumns("tag")...)
	e.draft.prune()
	w.write(e)
	promised := w.dryRun(w.command(e)).plan
	expect(planReview{promised, before, e.draft, true, nil}.check(), nil)
	expect(planReview{promised, before, e.draft, false, nil}.check(), errNeedlessHarm)
	named := []string{view.name}
	reader := w.readers[view.id]
	kept := reader.markers[0]
	r := w.apply(e.draft, append(w.command(e), "--lose-history", view.name))
	expect(r.err, nil)
	harmful := r.plan
	expect(planReview{harmful, before, e.draft, true, named}.check(), errNeedlessHarm)
	expect(planReview{harmful, before, e.draft, true, nil}.check(), errNoConsent)

	w.applied = e.draft
	w.checkReplaced()
	expect(reader.check(kept), errHalfBuilt)
	expect(w.accept(e.draft, promised, w.sent, w.shops), nil)
	expect(w.compareDataset(view), errWrongRows)
	expect(w.accept(e.draft, harmful, w.sent, w.shops), nil)
	expect(w.compareDataset(view), nil)
}
