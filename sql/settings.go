package sql

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// semantics has the time zone and the ANSI mode of a session.
//
// In Spark's and Flink's dialect the binder writes them into the expressions, and DuckDB computes in UTC. In DuckDB's
// dialect the zone becomes DuckDB's own setting.
type semantics struct {
	s                *Session
	initial, current dialect.Settings
	zone             *time.Location // of current
	duckZone         string         // that DuckDB was last given
}

func newSemantics(s *Session) (*semantics, error) {
	settings := dialect.Settings{NonANSI: s.opts.NonANSI}
	if s.opts.TimeZone != "" {
		if _, err := settings.Set(dialect.ZoneKey, s.opts.TimeZone); err != nil {
			return nil, err
		}
	}
	return &semantics{s: s, initial: settings, current: settings, zone: settings.Location(), duckZone: "UTC"}, nil
}

// statements returns those that give a Spark server the settings of the session's options.
func (m *semantics) statements() (all []string) {
	if m.s.opts.TimeZone != "" {
		all = append(all, "SET TIME ZONE "+syntax.QuoteString(m.initial.ZoneName(), syntax.Spark))
	}
	if m.initial.NonANSI {
		all = append(all, "SET "+dialect.ANSIKey+" = false")
	}
	return all
}

// set is SET key = value.
func (m *semantics) set(ctx context.Context, f *stmt.Fragment, o *syntax.Option, out Output) error {
	next := m.current
	known, err := next.Set(o.Key, o.Value)
	switch {
	case !known:
		return m.s.settings.Set(f, o, out)
	case err != nil:
		return f.ErrorAt(o.Span, "%v", err)
	case o.Key == dialect.ANSIKey && next.NonANSI && !f.Spark:
		return f.ErrorAt(o.Span, "only the dialect spark has a mode without ANSI: choose that dialect first")
	}
	if o.Key != dialect.ANSIKey {
		m.duckZone = "" // DuckDB's own SET may have changed it.
	}
	if err := m.change(ctx, next); err != nil {
		return err
	}
	return out.Done(o.Key+" is "+o.Value, 0)
}

// reset is RESET, which returns to the session's options.
func (m *semantics) reset(n *syntax.Reset, out Output) error {
	switch n.Key {
	case "":
		m.current = m.initial
	case dialect.ANSIKey:
		m.current.NonANSI = m.initial.NonANSI
	case dialect.ZoneKey, dialect.FlinkZoneKey:
		m.current.Zone = m.initial.Zone
	}
	m.zone = m.current.Location()
	return m.s.settings.Reset(n, out)
}

// change makes settings the current ones, and gives DuckDB the zone that the current dialect needs.
func (m *semantics) change(ctx context.Context, next dialect.Settings) (err error) {
	zone := "UTC"
	if m.s.translator == nil && !next.InUTC() {
		if zone, err = duckZoneName(next.Location()); err != nil {
			return err
		}
	}
	if err := m.setDuckZone(ctx, zone); err != nil {
		return err
	}
	m.current, m.zone, m.s.printer.Settings = next, next.Location(), next
	return nil
}

func (m *semantics) setDuckZone(ctx context.Context, zone string) error {
	if zone == m.duckZone || !m.s.Started() { // each statement calls this again
		return nil
	}
	if err := m.s.db.SetAll(ctx, "SET TimeZone = "+sqltext.Literal(zone)); err != nil {
		return err
	}
	m.duckZone, m.s.db.Zone = zone, zone
	if zone == "UTC" {
		m.s.db.Zone = ""
	}
	return nil
}

// duckZoneName returns DuckDB's name for a zone. Its fixed offsets are whole hours, and have the opposite sign.
func duckZoneName(zone *time.Location) (string, error) {
	z := spark.NewLocalTime(zone)
	switch offset := z.Offset(0); {
	case !z.Fixed():
		return zone.String(), nil
	case offset%column.MicrosPerHour == 0:
		return fmt.Sprintf("Etc/GMT%+d", -offset/column.MicrosPerHour), nil
	}
	return "", fmt.Errorf("the dialect duckdb has no time zone %s: name a region, such as Asia/Kolkata", zone)
}

// Set is SET key = value of Spark's dialect. It is no part of the query history.
func (s *Session) Set(ctx context.Context, key, value string) error {
	f := s.fragment("", syntax.Span{}).In(syntax.Spark)
	return s.semantics.set(ctx, f, &syntax.Option{Key: key, Value: value}, &result.Shape{})
}

// Reset undoes Set.
func (s *Session) Reset(key string) error {
	return s.semantics.reset(&syntax.Reset{Key: key}, &result.Shape{})
}

// SetTimeZone sets the session's time zone.
func (s *Session) SetTimeZone(ctx context.Context, name string) error {
	next := s.semantics.current
	if _, err := next.Set(dialect.ZoneKey, name); err != nil {
		return err
	}
	return s.semantics.change(ctx, next)
}

// TimeZone returns the session's time zone.
func (s *Session) TimeZone() *time.Location { return s.semantics.zone }
