package jobs

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// TestRandomEdits makes ten random edits to a running project with a flow, a mirror, three layers of views and INSERTs.
// Most edits mutate the syntax tree of a query or the options of a source, and can add joins, lookups and CDC. The
// others rename, move or remove something, alter the database, or go back. Each is one weir apply, which gets only the
// consent that it asks for. Records arrive meanwhile, retention deletes old ones, and three applies in ten meet a kill
// of the node or the command. Half of the histories have dead letters.
//
// After each edit, DuckDB runs every current query over the test's own record of all input. It does not see the plan.
// Each difference must lie within the coverage in the project's status:
//
//   - exact and unknown excuse nothing, and an exception with columns excuses only those.
//   - No exception excuses a row whose input all came after its time. New group and join keys appear after each edit.
//   - A sink outside the lake has no coverage. It may differ only in rows that the exceptions of its inputs reach.
//   - With the archive, weir rebuild follows each change of a flow or an appending INSERT. After that, continued fails
//     the test, and so does missing_input unless records were gone before the first apply.
//
// A reader also checks every version of every table. Marker records show whether a version lacks input that an earlier
// had, which only --lose-history or a new input excuses. During a rename, one of the two names must always give all
// rows.
//
// The negative controls plant wrong, missing and repeated rows, narrow an exception, and leave a stale key in a sink.
// The histories have no late records, DAGs, UNIONs, skipped commits or weir rebuild --since. A bad value is always in a
// column that every query reads, and the rows of dead-letter queues are not compared.
//
//   - WEIR_EDIT_ARCHIVE: true or false. By default, the histories of odd seeds have the archive.
//   - WEIR_EDIT_STORY: Prints the edits and their plans also for a history that passes.
//   - WEIR_EDIT_PROGRAM: Runs this weir, and kills it with SIGKILL. Otherwise the node runs in the test, and a kill
//     closes it without a checkpoint.
//   - WEIR_POSTGRES, WEIR_REDIS: Use these servers for the mirror and the sink, in place of topics.
//   - WEIR_EDIT_OFF: Leaves out kinds of edit, as in split,lookups,retention,kill-node.
//   - WEIR_EDIT_RESULTS: Appends the counts of exceptions, checked rows, ways and consents to this file, and prints the
//     sums of all its runs.
//
// A history creates many small files, so it is faster with TMPDIR in memory. The test's process grows with each
// history, so give it at most 100 seeds.
//
//	WEIR_EDIT_ARCHIVE=true WEIR_VIEW_SEEDS=0-99 go test ./test/jobs -run '^TestRandomEdits$' -v -parallel 8 -timeout 3h

// Each seed is a running project with ten edits, each of which is one weir apply. The seed decides the edits, the input
// and the victims of kills, but not the timing.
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
			archive, counts := hasArchive(t, seed), map[string]int{}
			t.Cleanup(func() {
				counts[outcomeOfEdits(t)]++
				rig.Check(t, json.NewEncoder(file).Encode(editResult{seed, archive, counts}))
			})
			w := newEditWorld(t, duck, seed, archive, off)
			counts = w.counts
			defer w.explainFailure()
			w.logf("WEIR_VIEW_SEEDS=%d-%[1]d WEIR_EDIT_ARCHIVE=%v repeats this history", seed, archive)
			for _, e := range randomEdits(seed, off, w.binds) {
				w.play(e)
			}
		})
	}
}

// hasArchive reports whether the project of a history has one. By default, that of each odd seed has.
func hasArchive(t *testing.T, seed uint64) bool {
	return must(strconv.ParseBool(cmp.Or(os.Getenv("WEIR_EDIT_ARCHIVE"), fmt.Sprint(seed%2))))(t)
}

// An editResult is a line of the file that WEIR_EDIT_RESULTS names.
type editResult struct {
	Seed    uint64
	Archive bool
	Counts  map[string]int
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
		group := map[bool]string{true: "with the archive: ", false: "without the archive: "}[result.Archive]
		for what, n := range result.Counts {
			sums[group+what] += n
		}
	}
	for _, what := range slices.Sorted(maps.Keys(sums)) {
		fmt.Fprintf(t.Output(), "%6d %s\n", sums[what], what)
	}
}

// The negative controls of TestRandomEdits. Each difference that a coverage does not state must be noticed.
func TestRandomEditsNoticeFaults(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	w := newEditWorld(t, newGraphDatabase(t).oracle, 0, false, []string{"kill-node", "kill-client"})
	defer w.explainFailure()
	expect := func(what string, got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Fatalf("%s: got %v, want %v", what, got, want)
		}
	}
	before := firstDraft(rand.New(rand.NewPCG(0, 0)))
	w.play(edit{kind: "create", draft: before})
	w.play(edit{kind: "nothing", draft: before})
	w.sinks.put("online", -2)
	testenv.Eventually(t, "the stale key to be noticed", func() bool { return errors.Is(w.checkRows(), errWrongRows) })

	// After retention, the view continues with a column that is null in its old rows.
	w.sinks.delete("online", -2)
	after := before.clone()
	view := after.dataset("events")
	view.tree.Items = append(view.tree.Items, selectOf("tag").Items...)
	after.prune()
	w.play(edit{kind: "query", draft: after, expire: true})
	w.sendRound(3)
	w.settle()
	reader, stated := w.readers[view.id], w.exceptions(view)
	expect("the cause, if there were an archive", w.checkCauses(), errNeedlessException)
	with := func(since time.Time, columns ...string) []coverage.Exception {
		return []coverage.Exception{{Since: since, Columns: columns}}
	}
	since := stated[0].Since
	ofRows := with(since)
	planted := func(id int, old, now string) []string {
		rows := slices.Clone(reader.rows)
		i := slices.IndexFunc(rows, func(row string) bool { return strings.HasPrefix(row, fmt.Sprintf("id=%d ", id)) })
		rows[i] = strings.Replace(rows[i], old, now, 1)
		return rows
	}
	newest := len(w.partition) - 1
	oldest := must(strconv.Atoi(strings.Fields(reader.rows[0])[0][len("id="):]))(t)
	for what, c := range map[string]struct {
		rows       []string
		exceptions []coverage.Exception
		want       error
	}{
		"as stated":                 {reader.rows, stated, nil},
		"no exception":              {reader.rows, nil, errWrongRows},
		"another column":            {reader.rows, with(since, "qty"), errWrongRows},
		"an earlier time":           {reader.rows, with(w.born["id=1"], "tag"), errWrongRows},
		"no time":                   {reader.rows, with(time.Time{}, "tag"), errNoCoverage},
		"an old row is missing":     {reader.rows[1:], stated, errWrongRows},
		"an old row is there twice": {append(reader.rows[:1:1], reader.rows...), stated, errWrongRows},
		"an old row is wrong":       {planted(oldest, "price=", "price=9"), stated, errWrongRows},
		"old rows are excused":      {planted(oldest, "price=", "price=9"), ofRows, nil},
		"a new row is wrong":        {planted(newest, "price=", "price=9"), ofRows, errWrongRows},
		"a new row has a wrong tag": {planted(newest, "tag=", "tag=x"), stated, errWrongRows},
	} {
		_, err := w.compare(after, view, c.rows, c.exceptions)
		expect(what, err, c.want)
	}

	kept := reader.markers[0]
	must(w.cluster.weir(t.Context(), "rebuild", view.name, "--yes", "--lose-history", view.name))(t)
	w.poll(after)
	expect("lost markers", reader.check(kept), errHalfBuilt)
}
