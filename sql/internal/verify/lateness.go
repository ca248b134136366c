package verify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/plan"
)

// traceWatermarks gives the rows of each input with an event time the highest watermark that they can have met. The
// loader has done that for topics and files. An error says why any row may have been late. readers has the ids of the
// views that are being traced further downstream.
func (v *verifier) traceWatermarks(ctx context.Context, readers []string) error {
	for i, scan := range v.behavior.Scans {
		table := tableOfScan(scan.Name)
		switch t := scan.Op.(plan.Scan).Time; {
		case t == nil:
		case t.Idle > 0 || t.FollowClock > 0:
			return fmt.Errorf("the watermark of %s moves on while it is idle, so any of its rows may have been late", table)
		case !v.inputs[table].Loaded:
			records, err := v.writersRecords(ctx, v.followed[table], t, append(slices.Clip(readers), v.stored.id))
			if err == nil {
				err = v.addWatermarks(ctx, v.inputs[table], t.Field, records, int64(i))
			}
			if err != nil {
				return fmt.Errorf("any row of %s may have been late: %w", table, err)
			}
		}
	}
	return nil
}

// writersRecords returns a query for the time and the watermark of each record that a version of a view was made of.
func (v *verifier) writersRecords(
	ctx context.Context, at TableVersion, t *plan.EventTime, readers []string,
) (string, error) {
	errOrder := errors.New("the order in which its rows were read is not known")
	s, err := v.checker.readVersion(ctx, at)
	if err != nil {
		return "", err
	}
	if s.record == nil || t.Value != nil || slices.Contains(readers, s.id) {
		return "", errOrder
	}
	if _, bounded := s.record.Lags[strings.ToLower(t.Field)]; !bounded {
		return "", errOrder
	}
	writer := v.checker.newVerifier(at.Name, at.Version)
	if err := writer.open(ctx); err != nil {
		return "", err
	}
	if writer.behavior.Doubt != "" {
		return "", errors.New(writer.behavior.Doubt)
	}
	untimed := func(scan *plan.Node) bool { return scan.Op.(plan.Scan).Time == nil }
	writer.behavior.Scans = slices.DeleteFunc(writer.behavior.Scans, untimed)
	if err := writer.load(ctx); err != nil {
		return "", err
	}
	if err := writer.traceWatermarks(ctx, readers); err != nil {
		return "", err
	}
	var all []string
	for _, in := range writer.inputs {
		all = append(all, fmt.Sprintf("SELECT %s AS event_time, %s AS watermark FROM %s",
			sqltext.Ident(external.TimeColumn), sqltext.Ident(external.WatermarkColumn), in.From))
	}
	if all == nil {
		return "", errOrder
	}
	return strings.Join(all, " UNION ALL "), nil
}

// addWatermarks gives the rows of a view the columns that a loader adds. A reader follows the watermark of the view's
// writer, so a row can be late only if a record with its time was late there. number is unique among the inputs.
func (v *verifier) addWatermarks(ctx context.Context, in *external.Input, column, records string, number int64) error {
	db, time := v.checker.db, sqltext.Ident(external.TimeColumn)
	rows, err := v.checker.session.PrepareText(ctx, "FROM "+in.From)
	if err != nil {
		return err
	}
	// The sequence numbers are negative, because those of loaded records are positive.
	traced, err := db.CreateTemporary(ctx, fmt.Sprintf(`AS
		SELECT v.*, %d - row_number() OVER () AS %s, false AS %s, epoch_us(v.%s) AS %s, late.watermark AS %s
		FROM (%s) v LEFT JOIN (
			SELECT event_time, max(watermark) AS watermark FROM (%s) WHERE event_time <= watermark GROUP BY event_time
		) late ON late.event_time = epoch_us(v.%[4]s)`,
		-number<<48, sqltext.Ident(ducksql.SequenceColumn), sqltext.Ident(ducksql.DeletedColumn), sqltext.Ident(column),
		time, sqltext.Ident(external.WatermarkColumn), rows.Text, records))
	if err != nil {
		return err
	}
	var untraceable bool
	err = db.Conn.QueryRowContext(ctx, fmt.Sprintf(`SELECT EXISTS (FROM (%[1]s) WHERE event_time <= watermark)
		AND EXISTS (FROM %[2]s WHERE %[3]s NOT IN (SELECT event_time FROM (%[1]s)))`, records, traced, time),
	).Scan(&untraceable)
	if err != nil {
		return err
	}
	if untraceable {
		return errors.New("its job got late records, and has changed their times")
	}
	in.From, in.Loaded = traced, true
	return nil
}

// checkLaterRows returns an obstacle if the watermark ran ahead of that of a view which the job reads, and that view
// has since got rows behind it. Dropping those makes no commit, so the recorded positions do not show the loss.
func (v *verifier) checkLaterRows(ctx context.Context) error {
	for _, scan := range v.behavior.Scans {
		t, table := scan.Op.(plan.Scan).Time, tableOfScan(scan.Name)
		at, isDelta := v.followed[table]
		if !v.behavior.Timed || t == nil || t.Value != nil || !isDelta || strings.Contains(at.Name, "://") ||
			!v.ignoresWriter(table) {
			continue
		}
		s, err := v.checker.readVersion(ctx, at)
		if err != nil {
			return err
		}
		if s.record == nil || s.record.Watermark == nil || *s.record.Watermark >= v.watermark || s.Version == s.newest {
			continue
		}
		behind := func(version int64) string {
			return fmt.Sprintf("(SELECT count(*) FROM %s WHERE %s <= %d)",
				fromVersion(at.Name, version), v.lateFrom("epoch_us("+sqltext.Ident(t.Field)+")"), v.watermark)
		}
		q, err := v.checker.session.PrepareText(ctx, "SELECT "+behind(s.newest)+" - "+behind(s.Version))
		if err != nil {
			return err
		}
		var n int64
		if err := v.checker.db.Conn.QueryRowContext(ctx, q.Text).Scan(&n); err != nil {
			return err
		}
		if n > 0 {
			return cannot("its watermark ran ahead of that of %s, and %d later rows of that view are late for it: "+
				"start its job with weir run --fresh to count them%s", at.Name, n, spec.FreshLoses)
		}
	}
	return nil
}

// ignoresWriter reports whether the job still read a table, and derived the watermark from its rows.
func (v *verifier) ignoresWriter(table string) bool {
	return !slices.ContainsFunc(v.stored.positions, func(in view.Input) bool {
		var writers progress.Writers
		follows := len(in.Splits) == 1 && json.Unmarshal(in.Splits[0].Position, &writers) == nil && len(writers.Followed) > 0
		return tableOfScan(in.Name) == table && (follows || in.Ended)
	})
}

// lateFrom returns an expression for the watermark from which on a row with some time is late.
func (v *verifier) lateFrom(time string) string {
	if step := v.behavior.Step.Microseconds(); step > 0 { // the end of its first window
		return fmt.Sprintf("%[1]s - (%[1]s %% %[2]d + %[2]d) %% %[2]d + %[2]d", time, step)
	}
	return time
}
