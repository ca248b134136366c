package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/plan"
)

// This file checks a continued view, whose older rows no query can compute. It has one rule for two versions A and B
// after the change:
//
//	merge(B) = merge(A + the query over the records between A and B)
//
// If the query works row by row, merge does nothing. If it is one aggregate of such rows, merge groups by the keys,
// adds up counts and sums, and takes the least minimum and the greatest maximum. It leaves out all other columns.

const (
	mergeKey    = "key" // the merge of a column that is a key of the aggregate
	onwardTries = 6     // of versions as A; each reads the topics again
)

// isRowByRow reports whether each row of a node is computed from one record of a topic alone.
func isRowByRow(n *plan.Node) bool {
	switch op := n.Op.(type) {
	case plan.Scan:
		return op.Source.Name == "kafka" && !op.Changes && !op.Retracts
	case plan.Materialize, plan.Project, plan.Filter, plan.Expect, plan.Explode, plan.Union, plan.Stamp, plan.Watermark:
		return !slices.ContainsFunc(n.Inputs, func(in *plan.Node) bool { return !isRowByRow(in) })
	}
	return false
}

// withoutSeed returns the input of an aggregate without the row of nulls that no call counts, which the compiler adds
// so that an aggregate without keys has a result.
func withoutSeed(op plan.Aggregate, in *plan.Node) *plan.Node {
	_, isUnion := in.Op.(plan.Union)
	if !isUnion || len(op.Keys) > 0 || slices.ContainsFunc(op.Calls, func(c plan.Call) bool { return c.Filter == nil }) {
		return in
	}
	last := len(in.Inputs) - 1
	if seed := in.Inputs[last].Inputs; len(seed) == 1 {
		if _, isConstant := seed[0].Op.(plan.Values); isConstant {
			return &plan.Node{Op: in.Op, Inputs: in.Inputs[:last]}
		}
	}
	return in
}

// mergesOf returns how each column of a view of an aggregate is merged: mergeKey, the name of its function, or "" if it
// cannot be. It returns nil for any other view.
func mergesOf(output *plan.Node) []string {
	names, n := output.Inputs[0].Names(), output.Inputs[0]
	for project, ok := n.Op.(plan.Project); ok; project, ok = n.Op.(plan.Project) {
		for i, name := range names {
			names[i] = ""
			if e := project.Value(name); e != nil && e.Op == "col" && len(e.Name) == 1 {
				names[i] = e.Name[0]
			}
		}
		n = n.Inputs[0]
	}
	op, ok := n.Op.(plan.Aggregate)
	if !ok || op.Window != nil || !isRowByRow(withoutSeed(op, n.Inputs[0])) {
		return nil
	}
	byName := map[string]string{}
	for _, key := range op.Keys {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, key) }) {
			return nil
		}
		byName[strings.ToLower(key)] = mergeKey
	}
	for _, call := range op.Calls {
		if !call.Distinct && slices.Contains([]string{"count", "sum", "min", "max"}, call.Function) {
			byName[strings.ToLower(call.Name)] = call.Function
		}
	}
	for i, name := range names {
		names[i] = byName[strings.ToLower(name)]
	}
	return names
}

// coverage returns what the version itself records.
func (s *storedVersion) coverage() coverage.Record {
	return coverage.Parse(s.snapshot.Metadata().Configuration[coverage.Property])
}

// era identifies the query of a version of a view, and what else must not change between A and B: erasures and
// corrections change the rows of earlier records, and a new partition has no position in A.
func (s *storedVersion) era() (query, rest string) {
	if s == nil || s.record == nil {
		return "", ""
	}
	rest = fmt.Sprint(s.snapshot.Sealed())
	for _, in := range s.positions {
		rest += fmt.Sprintln(in.Name, in.Datasets, len(in.Splits), len(in.Overrides))
	}
	info, _ := view.Describe(s.snapshot.Protocol(), s.snapshot.Metadata())
	return fmt.Sprintln(s.record.Build, info.Fingerprint, coverage.Record{Exceptions: s.coverage().Exceptions}), rest
}

// checkOnward applies the rule to the oldest version A that it can, and returns the verifier that has done so.
func (v *verifier) checkOnward(ctx context.Context, check *Check, out result.Output) (*verifier, error) {
	merges := mergesOf(v.View.Node)
	if merges == nil && !(isRowByRow(v.View.Node) && v.info.AppendOnly) {
		return nil, errors.New("its query is not row by row over topics, nor one aggregate of such rows that shows " +
			"all its keys and has no window or HAVING")
	}
	read := func(version int64) *storedVersion {
		s, _ := v.checker.readVersion(ctx, TableVersion{v.Name, version, v.stored.id}) // what is gone is in no era
		return s
	}
	query, rest := v.stored.era()
	isInEra := func(s *storedVersion) bool {
		q, r := s.era()
		return q == query && r == rest
	}
	first := int64(sort.Search(int(v.Version), func(i int) bool { return isInEra(read(int64(i))) }))
	before, _ := read(max(first-1, 0)).era()
	oldest, err := read(first), errors.New("it has no earlier version with the same query and inputs to compare with")
	for from, tries := first, 0; from < v.Version && oldest != nil && tries < onwardTries; tries++ {
		w := v.checker.newVerifier(v.Name, v.Version)
		if w.since = read(from); !isInEra(w.since) {
			break
		}
		// The commit of a change repeats the last positions of the old query, which may have read on without a commit.
		handover := w.since.record.Epoch == oldest.record.Epoch
		switch err = w.compareOnward(ctx, merges, handover, out); {
		case w.Verdict == Different && handover:
			from++
		case w.Verdict == "" && errors.As(err, new(obstacle)): // a later version may still have its files and records
			from = (from + v.Version + 1) / 2
		default:
			check.Checked = fmt.Sprintf("its changes since version %d of %s, against its query over the records in between",
				from, w.since.snapshot.Timestamp().UTC().Format(time.DateTime+" UTC"))
			if from > first || before == "" || before == query {
				check.Unchecked = []string{fmt.Sprintf("the versions between its change and version %d", from)}
			}
			for i, merge := range merges {
				if merge == "" {
					check.Unchecked = append(check.Unchecked, "the column "+v.schema.Fields[i].Name)
				}
			}
			return w, err
		}
	}
	return nil, cmp.Or(context.Cause(ctx), err)
}

// compareOnward applies the rule to the version in since.
func (v *verifier) compareOnward(ctx context.Context, merges []string, handover bool, out result.Output) error {
	if err := v.open(ctx); err != nil {
		return err
	}
	c, err := v.newJudge(ctx)
	if err != nil {
		return err
	}
	const earlier = -1 // the number of A among the results
	q, err := v.checker.session.PrepareText(ctx, fmt.Sprintf("SELECT %d, * FROM %s", earlier,
		fromVersion(v.Name, v.since.Version)))
	if err == nil {
		err = v.checker.db.Exec(ctx, duck.Query{Text: "INSERT INTO " + c.results + " " + q.Text})
	}
	if err != nil {
		return unreadable(v.since.Version, err)
	}
	if err := v.load(ctx); err != nil {
		return err
	}
	added, err := c.compute(ctx, variant{})
	if err != nil {
		return err
	}
	// A view that carries only its rows starts a group from scratch when its first new record arrives.
	const sum, restarted = 1, 2
	keys := cmp.Or(c.columns(func(i int) bool { return merges != nil && merges[i] == mergeKey }), "true")
	c.results, err = v.checker.db.CreateTemporary(ctx, "AS "+strings.Join([]string{
		c.merged(merges, theView, fmt.Sprint("result = ", theView)),
		c.merged(merges, sum, fmt.Sprint("result <> ", theView)),
		c.merged(merges, restarted, fmt.Sprintf("result <> %d QUALIFY result = %d OR max(result) OVER (PARTITION BY %s) = %d",
			theView, added, keys, earlier)),
	}, " UNION ALL "))
	if err != nil {
		return err
	}
	own, b := v.stored.coverage(), &v.behavior
	if merges != nil && slices.ContainsFunc(own.Exceptions, func(e coverage.Exception) bool { return e.Columns == nil }) {
		either := []int{sum, restarted}
		c.rounded = true
		n, err := c.check(ctx, theView, bounds{either, either}, nil, nil)
		if err != nil {
			return err
		}
		if c.rounded = false; n == 0 {
			b.Doubt = "its change may have started their groups from scratch"
		}
	}
	for _, in := range v.inputs {
		if in.WithErased != "" {
			b.Doubt = "it may count erased records"
		}
	}
	if own.Unknown == coverage.EarlierRelease {
		b.Doubt = "an earlier release has not recorded when its query changed"
	}
	if handover {
		b.Doubt, out = "its earlier query may have read some of those records", nil
	}
	c.plain = sum
	if v.Differences, err = c.checkPlain(ctx); err != nil {
		return err
	}
	return c.conclude(ctx, out)
}

// merged returns a query that merges the rows of the results that meet a condition into a result with some number.
func (c *judge) merged(merges []string, number int, condition string) string {
	from := fmt.Sprintf("(FROM %s WHERE %s)", c.results, condition)
	if merges == nil {
		return fmt.Sprintf("SELECT %d AS result, %s FROM %s", number, c.columns(nil), from)
	}
	forms := map[string]string{
		mergeKey: "c%d", "count": "coalesce(sum(c%d), 0)", "sum": "sum(c%d)", "min": "min(c%d)", "max": "max(c%d)",
		"": "any_value(c%d) FILTER (false)",
	}
	items := make([]string, len(merges))
	for i, merge := range merges {
		items[i] = fmt.Sprintf("CAST("+forms[merge]+" AS %s) AS c%[1]d", i, ducksql.TypeName(c.schema.Fields[i].Type))
	}
	keys := c.columns(func(i int) bool { return merges[i] == mergeKey })
	return fmt.Sprintf("SELECT %d AS result, %s FROM %s GROUP BY %s", number, strings.Join(items, ", "), from,
		cmp.Or(keys, "()"))
}
