package sqljob

import (
	"context"
	"slices"

	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/streaming"
)

// ForFile returns a stored job in the place of the one that Compile would make of its text at a path. It is nil if
// the plan is not that of the text, or if the text has more than the plan says and no longer compiles.
func (j *Job) ForFile(ctx context.Context, path string, o Options) *Job {
	alone, err := j.Alone()
	if err != nil || j.Abandoned || j.Replay != nil {
		return nil
	}
	kept := *alone
	kept.path, kept.Compiled = path, &streaming.Job{Plan: kept.plan}
	if !mayHaveMoreThanPlan(j.SQL) {
		return &kept
	}
	o.stored = true
	whole, err := Compile(ctx, path, []byte(migrate.ViewDefinition(j.SQL)), o)
	if err != nil {
		return nil
	}
	kept.Compiled.Indexes = whole.Compiled.Indexes
	kept.Compiled.Views = slices.DeleteFunc(whole.Compiled.Views, func(v *streaming.View) bool { return v.Node != nil })
	return &kept
}

// mayHaveMoreThanPlan reports whether a text may declare an index or a view with a schedule. It looks only at words,
// because the text may have mistakes.
func mayHaveMoreThanPlan(sql string) bool {
	for t := range syntax.Tokens(sql, syntax.Spark) {
		if t.Is("INDEX") || t.Is("SCHEDULE") {
			return true
		}
	}
	return false
}

// KeepsPlanOf reports whether an upgrade to the job leaves a previous one with its stored plan.
func (j *Job) KeepsPlanOf(previous *Job) bool { return j.sameText(previous) && !j.Outgrows(previous) }
