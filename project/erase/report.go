package erase

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
)

// Describe writes the plan or the report of an erasure.
func Describe(w io.Writer, e api.Erasure) {
	switch {
	case e.ID == 0:
		fmt.Fprintf(w, "The erasure takes these steps in project %s. It also deletes from append-only tables.\n", e.Project)
	case e.Error != "":
		fmt.Fprintf(w, "Erasure %d has not finished: %s\n", e.ID, e.Error)
	case e.Finished.IsZero():
		fmt.Fprintf(w, "Erasure %d has run since %s.\n", e.ID, e.Began.Format(time.RFC3339))
	default:
		fmt.Fprintf(w, "Erasure %d finished at %s.\n", e.ID, e.Finished.Format(time.RFC3339))
	}
	rebuilt, doubts := map[string]bool{}, cmp.Or(e.Search, new(api.ErasureSearch)).Doubts
	for _, s := range e.Steps {
		text := describeStep(s)
		if s.Action == model.EraseRebuild {
			rebuilt[s.Dataset] = true
		} else if s.Way == model.Anonymous && rebuilt[s.Dataset] {
			text = "purge its files"
		}
		// A table in which the people may remain is never called purged.
		isDoubtful := slices.Contains(doubts, s.Dataset)
		if isDoubtful {
			text = strings.NewReplacer("purge its files", "rewrite some files", "purge only", "remove only").Replace(text)
		}
		if e.ID != 0 && s.Done.IsZero() {
			text += "; NOT DONE: " + cmp.Or(s.Blocked, "it waits")
		} else if s.Rows > 0 || s.Action == model.EraseRows && s.Way == model.ByIdentity {
			text += fmt.Sprintf(" (%d found)", s.Rows)
		}
		if isDoubtful {
			text += "; NOT CLEAN, see below"
		}
		fmt.Fprintf(w, "  %s: %s\n", subject(s), text)
	}
	if e.Search != nil {
		describeSearch(w, e.Search)
	}
	fmt.Fprintln(w, "Not reached:")
	isSink := func(s api.ErasureStep) bool { return s.Action == model.EraseSink }
	if e.ID != 0 && e.Finished.IsZero() && slices.ContainsFunc(e.Steps, isSink) {
		fmt.Fprintf(w, "  %swork/%d (files): it has their keys until all sinks have the deletes\n", erasure.Dir, e.ID)
	}
	var unmatched []string
	for _, u := range e.Unreached {
		if u.Kind == unmatchedKind {
			unmatched = append(unmatched, u.Name)
			continue
		}
		if slices.Contains(doubts, u.Name) && !leavesProof(u) {
			u.Reason += "; THIS PREVENTS THE PROOF"
			u.Cure = strings.TrimPrefix(u.Cure+". If it has nothing of the people, "+declareUnrelated(u.Name), ". ")
		}
		describePlace(w, u)
	}
	switch {
	case e.ID == 0:
		fmt.Fprintln(w, "It ends with a search of everything that Weir stores, which may find further places.")
		warnOfPlan(w, e, unmatched)
	case e.Proved:
		fmt.Fprintf(w, "Proved: a search of all %d files in the lake, in the checkpoint store and on %s has found none "+
			"of the people. It covers no stopped task manager, no topic and no other outside system.\n",
			e.Search.Objects, strings.Join(e.Search.Nodes, ", "))
	case e.Search != nil:
		fmt.Fprintf(w, "NOT PROVED, after a search of %d files, because of: %s\n", e.Search.Objects, strings.Join(doubts, ", "))
	case !e.Finished.IsZero():
		fmt.Fprintln(w, "NOT PROVED, because it has ended without a search.")
	}
}

func describePlace(w io.Writer, u api.Unreached) {
	fmt.Fprintf(w, "  %s (%s): %s\n", u.Name, u.Kind, u.Reason)
	if u.Cure != "" {
		fmt.Fprintf(w, "    help: %s\n", u.Cure)
	}
}

func describeSearch(w io.Writer, s *api.ErasureSearch) {
	var found, unrelated []api.Unreached
	for _, f := range s.Found {
		u := api.Unreached{Kind: f.Kind, Name: f.Name, Reason: describeFound(f), Cure: f.Cure}
		if f.Unrelated {
			unrelated = append(unrelated, u)
		} else {
			found = append(found, u)
		}
	}
	for _, section := range []struct {
		heading string
		places  []api.Unreached
	}{{"Found, and not removed:", found}, {"Found, but declared as unrelated:", unrelated}, {"Not searched:", s.Unsearched}} {
		if section.places != nil {
			fmt.Fprintln(w, section.heading)
		}
		for _, u := range section.places {
			describePlace(w, u)
		}
	}
}

var spellings = strings.NewReplacer(
	"case", "in another letter case", "blanks", "with blanks around it", "type", "as another form of the number", ",", " and ")

func describeFound(f api.Found) string {
	text := "a value of " + f.Identity
	if f.Within {
		text += " within other data"
	}
	if f.Spelling != "" {
		text += " " + spellings.Replace(f.Spelling)
	}
	switch {
	case f.Column != "" && f.Kind != api.TableDataset:
		text = "in " + f.Column + ", it has " + text
	case f.Column != "":
		text = "the column " + f.Column + " has " + text
	default:
		text = "it has " + text
	}
	return fmt.Sprintf("%s (%d found, as in %s)", text, f.Count, f.Example)
}

// Progress returns one line on a running erasure, with its first unfinished step.
func Progress(e api.Erasure) string {
	left := slices.DeleteFunc(slices.Clone(e.Steps), func(s api.ErasureStep) bool { return !s.Done.IsZero() })
	text := fmt.Sprintf("%d of %d steps are done", len(e.Steps)-len(left), len(e.Steps))
	if len(left) > 0 {
		return text + fmt.Sprintf("; %s: %s", subject(left[0]), describeStep(left[0]))
	}
	return text + "; searching everything that Weir stores"
}

// warnOfPlan writes the reasons not to start an erasure yet.
func warnOfPlan(w io.Writer, plan api.Erasure, unmatched []string) {
	for _, s := range plan.Steps {
		if s.Blocked != "" {
			fmt.Fprintf(w, "warning: the erasure cannot finish, because %s\n", s.Blocked)
		}
	}
	for _, warning := range plan.Warnings {
		fmt.Fprintf(w, "warning: %s\n", warning)
	}
	if unmatched != nil {
		fmt.Fprintf(w, "warning: no current row was found for %s: unless they have been erased already, check the "+
			"values, which are compared exactly unless the identity has ignore\n", strings.Join(unmatched, ", "))
	}
}

func subject(s api.ErasureStep) string { return cmp.Or(s.Dataset, "job "+s.Job) }

func describeStep(s api.ErasureStep) string {
	if s.Action == model.EraseHistory && !s.Done.IsZero() && s.Version > 0 {
		return fmt.Sprintf("time travel ends at version %d of %s", s.Version, s.Sealed.Format(time.RFC3339))
	}
	if s.Action == model.EraseRows {
		return cmp.Or(map[model.ErasureWay]string{
			model.ByRetractions: "let the deletes reach it, and purge its files",
			model.Anonymous:     "keep its aggregates, which have no identity column, and purge its files",
			model.OnlyPurged:    "purge only rows that are already deleted",
		}[s.Way], "delete their rows")
	}
	return map[model.ErasureAction]string{
		model.EraseFilter:      "never read these people's earlier records again",
		model.EraseRebuild:     "rebuild it",
		model.EraseState:       "pause it, and remove them from its state",
		model.EraseSink:        "send deletes for their keys",
		model.EraseArchive:     "delete their records",
		model.EraseHistory:     "delete all earlier versions, and the rows kept for going back",
		model.EraseCheckpoints: "delete its earlier checkpoints but no savepoint, which may pause it again",
		model.EraseTexts:       "remove the texts that contain the erased values",
	}[s.Action]
}
