package driver

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // for time_zone on machines without zone files

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// File systems allow 255 bytes for a name, and object stores 1,024 for a key.
const (
	maxNameBytes   = 255
	maxFolderBytes = 600
	maxPrefixBytes = 160
	maxSuffixBytes = 40
)

// A partition is where rows go. Each has its own files.
type partition struct {
	Folder string `json:"folder,omitempty"` // relative to the sink's
	Prefix string `json:"prefix"`
	End    int64  `json:"end"`              // of the folder's period, in microseconds; dataflow.MaxTime if it has none
	Header string `json:"header,omitempty"` // of CSV with inferred columns
}

// A layout maps rows to partitions. It is immutable.
type layout struct {
	folder, prefix template
	name           template      // of a whole file; nil: its own
	columns        []string      // in the templates
	unit           time.Duration // of the templates
	timeColumn     string
	clock          bool
	end            template // of the time at which a folder's period ends; nil if that follows from its time escapes
	endsAtCommit   bool     // the period of a folder ends when it gets a file, by the clock
	zone           *time.Location
	round, within  time.Duration // times are rounded down to a multiple of round within the minute, hour or day
}

func readLayout(o option.Set, fail faultFunc) *layout {
	l := &layout{timeColumn: o.Text("time_column"), clock: o.Text("time") == "clock", round: o.Span("time_round")}
	parse := func(name string) template {
		t, err := parseTemplate(strings.TrimSuffix(o.Text(name), "/"))
		if err != nil {
			fail(name, "%s is %q: %v", name, o.Text(name), err)
		}
		return t
	}
	l.folder, l.prefix = parse("folder"), parse("file_prefix")
	if name := o.Text("folder_column"); name != "" {
		l.folder = append(l.folder, token{text: "/"}, token{column: name, verbatim: true})
	}
	if name := o.Text("name_column"); name != "" {
		l.name = template{{column: name, verbatim: true}}
	}
	by := o.List("partition_by")
	for i, name := range by {
		if column.ContainsFold(by[:i], name) {
			fail("partition_by", "partition_by names %s twice", name)
		}
		if l.folder != nil {
			l.folder = append(l.folder, token{text: "/"})
		}
		l.folder = append(l.folder, token{text: string(appendEscaped(nil, name)) + "="}, token{column: name})
	}
	both := slices.Concat(l.folder, l.prefix, l.name)
	for _, k := range both {
		if k.column != "" {
			l.columns = append(l.columns, k.column)
		}
	}
	l.unit = both.unit()
	l.endsAtCommit = o.Text("success_time") == "clock"
	if !l.endsAtCommit {
		l.end = parse("success_time")
	}
	l.checkEnd(o, fail)
	for _, name := range []string{"time", "time_column", "time_zone", "time_round"} {
		if o.Has(name) && l.unit == forever && (name != "time_zone" || l.end == nil) {
			fail(name, "%s needs a time escape in folder or file_prefix, such as folder: day=%%Y-%%m-%%d", name)
		}
	}
	if o.Has("time") && l.timeColumn != "" {
		fail("time", "time and time_column exclude each other")
	}
	var err error
	l.zone, err = time.LoadLocation(o.Text("time_zone"))
	if err != nil {
		fail("time_zone", "time_zone is %q: want a name such as Europe/Berlin", o.Text("time_zone"))
	}
	for _, units := range [][2]time.Duration{{time.Second, time.Minute}, {time.Minute, time.Hour}, {time.Hour, day}} {
		if l.round%units[0] == 0 && l.round <= units[1] {
			l.within = units[1]
		}
	}
	if l.within == 0 {
		fail("time_round", "time_round is %s: want 1 to 60 seconds, 1 to 60 minutes, or 1 to 24 hours", l.round)
	}
	return l
}

// checkEnd applies the rules of the option success_time.
func (l *layout) checkEnd(o option.Set, fail faultFunc) {
	if o.Has("success_time") && (!o.Has("success_file") || min(l.folder.unit(), l.end.unit()) != forever) {
		fail("success_time", "success_time needs success_file, and neither it nor folder can have a time escape")
	}
	for _, k := range l.end {
		same := func(other token) bool { return strings.EqualFold(other.column, k.column) }
		if k.column != "" && !slices.ContainsFunc(l.folder, same) {
			fail("success_time", "the time of a folder names %s, which is not one of its partition columns", k.column)
		}
	}
}

// endIn returns the end of a folder's period as the values of a row spell it.
func (l *layout) endIn(row record.Row) (int64, error) {
	text := ""
	for _, k := range l.end {
		if k.column != "" {
			k.text = row.Value(row.Batch.Schema.Index(k.column)).Text()
		}
		text += k.text
	}
	for _, form := range []string{"2006-1-2 15:4:5", "2006-1-2 15:4", "2006-1-2", time.RFC3339} {
		if end, err := time.ParseInLocation(form, text, l.zone); err == nil {
			return end.UnixMicro(), nil
		}
	}
	return 0, fmt.Errorf("the time of its folder is %.40q: want one such as 2026-01-31 or 2026-01-31 12:00:00", text)
}

// A localTime is a reading of the wall clock in the layout's zone.
type localTime struct {
	wall   int64 // microseconds since 1970-01-01 00:00 on that clock
	offset int   // seconds east of UTC
}

func floorTo(micros int64, step time.Duration) int64 {
	return column.FloorDiv(micros, step.Microseconds()) * step.Microseconds()
}

func (l *layout) rounded(wall int64) int64 {
	if l.round == 0 {
		return wall
	}
	start := floorTo(wall, l.within)
	return start + floorTo(wall-start, l.round)
}

// localize returns a time without the precision that the templates do not show.
func (l *layout) localize(micros int64) (t localTime) {
	if l.zone != time.UTC {
		_, t.offset = time.UnixMicro(micros).In(l.zone).Zone()
	}
	t.wall = floorTo(l.rounded(micros+int64(t.offset)*1e6), min(l.unit, day))
	return t
}

// periodEnd returns the time from which rows no longer go to the folder of t.
func (l *layout) periodEnd(t localTime) int64 {
	w := time.UnixMicro(t.wall).UTC()
	switch unit := l.folder.unit(); unit {
	case forever:
		return dataflow.MaxTime
	case year:
		w = time.Date(w.Year()+1, 1, 1, 0, 0, 0, 0, time.UTC)
	case month:
		w = time.Date(w.Year(), w.Month()+1, 1, 0, 0, 0, 0, time.UTC)
	default:
		next := floorTo(t.wall, unit) + unit.Microseconds()
		if start := l.rounded(next); start < next {
			next = l.rounded(start + l.round.Microseconds())
		}
		w = time.UnixMicro(next).UTC()
	}
	// Where the offset changes, a wall time is ambiguous or missing. The later reading never marks a folder too early.
	inZone := time.Date(w.Year(), w.Month(), w.Day(), w.Hour(), w.Minute(), w.Second(), w.Nanosecond(), l.zone)
	return max(inZone.UnixMicro(), w.UnixMicro()-int64(t.offset)*1e6)
}

func (l *layout) partitionOf(row record.Row, t localTime) (p partition, err error) {
	at := time.UnixMicro(t.wall - int64(t.offset)*1e6).In(time.FixedZone("", t.offset))
	if at.Year() < 1 || at.Year() > 9999 {
		return p, fmt.Errorf("its time is in the year %d: want 1 to 9999", at.Year())
	}
	p.Folder, err = l.folder.expand(row, at)
	if err == nil {
		p.Prefix, err = l.prefix.expand(row, at)
	}
	long := slices.ContainsFunc(strings.Split(p.Folder, "/"), func(name string) bool { return len(name) > maxNameBytes })
	if long || len(p.Folder) > maxFolderBytes || len(p.Prefix) > maxPrefixBytes {
		err = fmt.Errorf("its path %.60q is too long: the limits are %d bytes for a folder's name, %d for all folders and %d for the prefix", path.Join(p.Folder, p.Prefix), maxNameBytes, maxFolderBytes, maxPrefixBytes)
	}
	p.End = l.periodEnd(t)
	if l.end != nil && err == nil {
		p.End, err = l.endIn(row)
	}
	return p, err
}

// timeIn returns a column's value in microseconds. zoneless is true for a date or a timestamp without a time zone.
func timeIn(row record.Row, i int) (micros int64, zoneless bool, err error) {
	switch v := row.Batch.Columns[i]; {
	case v.Null(int(row.At)):
	case v.Type.Kind == column.KindTimestamp, v.Type.Kind == column.KindTimestampNTZ:
		return v.Longs[row.At], v.Type.Kind == column.KindTimestampNTZ, nil
	case v.Type.Kind == column.KindDate:
		return int64(v.Ints[row.At]) * day.Microseconds(), true, nil
	}
	text, err := pathValue(row, i)
	if err != nil {
		return 0, false, err
	}
	if millis, err := strconv.ParseInt(text, 10, 53); err == nil {
		return millis * 1000, false, nil
	}
	micros, err = column.ParseTimestamp(text)
	if err != nil {
		err = fmt.Errorf("column %s is %.40q: want a time, or milliseconds since 1970", row.Batch.Schema.Fields[i].Name, cmp.Or(text, "null"))
	}
	return micros, len(text) == len(time.DateOnly), err
}
