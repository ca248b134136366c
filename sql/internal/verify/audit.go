package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/viewaudit"
)

// This file compares a range of the keys of a view with its query over its direct inputs, for the background audit.
//
// A range can only pass. Late rows and ties move rows between keys, so a range that differs is followed by a comparison
// of all keys, and only that decides. Nobody reads the details of an audit before it raises an alarm, so it also has
// more doubts than Verify.

// Audit compares some keys of the newest version of a view.
func (checker *Checker) Audit(ctx context.Context, req viewaudit.Request) viewaudit.Result {
	v := checker.newVerifier(req.View, -1)
	v.audits = true
	res := viewaudit.Result{Keys: req.Keys}
	err := v.audit(ctx, req.AllBelow, &res)
	if v.stored != nil && v.stored.record != nil {
		res.Build, res.Version = v.stored.record.Build, v.Version
	}
	switch why, isObstacle := errors.AsType[obstacle](err); {
	case isObstacle:
		// What follows a colon comes from a connector or from DuckDB, and may quote a row.
		reason, _, _ := strings.Cut(why.Error(), ": ")
		res.AuditCheck = model.NotChecked(reason)
		res.Unsupported = errors.As(why.error, new(limitation))
	case err != nil:
		res.AuditCheck = model.NotChecked("the comparison has failed")
	case v.Verdict == Different:
		res.Outcome, res.Differences = model.AuditFailed, v.Differences
	default:
		res.Outcome = model.AuditPassed
	}
	return res
}

func (v *verifier) audit(ctx context.Context, allBelow int64, res *viewaudit.Result) error {
	if err := v.prepare(ctx); err != nil {
		return err
	}
	began := clock.Wall().Monotonic()
	defer func() { res.Scaled = clock.Wall().Monotonic() - began }()
	rows, counted := v.stored.snapshot.NumRows()
	if res.Keys.Size < viewaudit.Buckets && (rows >= allBelow || !counted) {
		v.keys = v.condition(res.Keys)
	}
	if v.keys != "" {
		c, err := v.newJudge(ctx)
		if err != nil {
			return err
		}
		if n, err := c.search(ctx); n == 0 || err != nil {
			return err
		}
	}
	v.keys, res.Keys.Size = "", viewaudit.Buckets
	if err := v.compare(ctx, nil); err != nil {
		return err
	}
	switch {
	case v.lenient:
		return cannot("it counts erased rows, which may explain the rows that differ")
	case v.Verdict == Equal:
		return nil
	case v.stored.coverage().Exceptions != nil:
		return cannot("its coverage has an exception, which may explain the rows that differ")
	}
	return v.checkUnreadFields(ctx)
}

// condition returns what selects a range among the columns c0, c1 and so on, or "" if no column can be hashed. DuckDB
// pushes it below the aggregates and window functions that group by those columns.
func (v *verifier) condition(keys viewaudit.Range) string {
	var hashed []string
	for i, f := range v.schema.Fields {
		isKey := v.info.Key == nil || slices.Contains(v.info.Key, f.Name)
		// The other values may be right without being equal.
		if isKey && f.Type.Primitive() && !hasFloats(f.Type) && !slices.Contains(v.behavior.Stamped, f.Name) {
			hashed = append(hashed, fmt.Sprintf("CAST(c%d AS %s)", i, ducksql.TypeName(f.Type)))
		}
	}
	if hashed == nil {
		return ""
	}
	return fmt.Sprintf("(hash(%s) %% %d + %d) %% %[2]d < %[4]d",
		strings.Join(hashed, ", "), viewaudit.Buckets, viewaudit.Buckets-keys.From, keys.Size)
}

// selected returns the end of a SELECT with the rows of a query that are compared, in the columns c0, c1 and so on.
func (c *judge) selected(query string) string {
	items := make([]string, len(c.schema.Fields))
	for i, f := range c.schema.Fields {
		items[i] = fmt.Sprint("c", i)
		// Delta stores an empty partition value as null, and no rebuild would change that.
		if c.audits && f.Type.Kind == column.KindString &&
			slices.Contains(c.stored.snapshot.Metadata().PartitionColumns, f.Name) {
			items[i] = fmt.Sprintf("nullif(c%d, '') AS c%[1]d", i)
		}
	}
	return fmt.Sprintf("%s FROM (%s) AS v(%s) WHERE %s",
		strings.Join(items, ", "), query, c.columns(nil), cmp.Or(c.keys, "true"))
}

// checkUnreadFields returns an obstacle if an input has records that are bad only in fields which the view does not
// read. The job has dropped those if another of its outputs reads such a field.
func (v *verifier) checkUnreadFields(ctx context.Context) error {
	for _, scan := range v.behavior.Scans {
		in := v.inputs[tableOfScan(scan.Name)]
		if !in.Loaded {
			continue
		}
		whole, err := v.read(ctx, in.Table, in.WholeScan(), v.stored.positionsOf(scan)[0])
		if err != nil {
			return err
		}
		if whole.Skipped > in.Skipped {
			return cannot("some records of %s are bad in other fields, which may explain the rows that differ",
				in.Table.Name)
		}
	}
	return nil
}
