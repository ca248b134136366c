package driver

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// A drift compares two definitions of a table. Its methods return why the rows may have changed in a way that the log
// does not show, or "". Where the catalog leaves a doubt, they return a reason.
type drift struct {
	was, now  *definition
	columns   bool   // the consumer keeps rows by key and column name, so those matter too
	truncated string // the last transaction whose TRUNCATE of the table was in the log, if that explains new files

	reads func(column string) bool // a query reads the column by its name; nil if there is no query
}

func (d drift) reason(ctx context.Context, c *session) (string, error) {
	if why := d.definitions(); why != "" {
		return why, nil
	}
	if why := d.schema(); why != "" && d.columns {
		return why, nil
	}
	if why, err := d.files(ctx, c); why != "" || err != nil {
		return why, err
	}
	return d.newPartitions(ctx, c)
}

// definitions compares what changes the values for every consumer.
func (d drift) definitions() string {
	if d.was.Published != d.now.Published {
		return "its publication was altered"
	}
	for _, m := range d.was.Members {
		if now := d.now.member(m.ID); now == nil || now.Attached != m.Attached {
			return "partition " + m.Name + " was dropped or detached"
		}
	}
	for _, id := range d.was.Written {
		if d.now.member(id) == nil {
			return "a new partition was dropped or detached"
		}
	}
	for _, a := range d.was.Columns {
		now := d.now.numbered(a.Number)
		if d.reads != nil && d.reads(a.Name) && (now == nil || now.Name != a.Name || now.Generated != a.Generated ||
			!sameValues(a.Base, a.BaseModifier, now)) {
			return "column " + a.Name + " was renamed, dropped or retyped"
		}
		if now != nil && !a.Generated && slices.ContainsFunc(a.Labels, func(l string) bool { return !slices.Contains(now.Labels, l) }) {
			return "an enum label or a composite type in column " + a.Name + " was altered"
		}
	}
	return ""
}

// added returns the columns that are new.
func (d drift) added() []attribute {
	return slices.DeleteFunc(slices.Clone(d.now.Columns), func(a attribute) bool { return a.Number <= d.was.LastColumn })
}

// schema compares the key and the columns.
func (d drift) schema() string {
	if !slices.Equal(d.was.key(), d.now.key()) || d.was.KeyID != d.now.KeyID {
		return "its key was changed"
	}
	for _, a := range d.was.Columns {
		switch now := d.now.numbered(a.Number); {
		case now == nil || now.Generated:
		case a.Generated:
			return "column " + a.Name + " is no longer generated"
		case now.Name != a.Name:
			return "column " + a.Name + " was renamed"
		case !sameValues(a.Base, a.BaseModifier, now):
			return "the type of column " + a.Name + " was changed"
		}
	}
	added := d.added()
	if len(added) != d.now.LastColumn-d.was.LastColumn {
		return "a column was added and dropped"
	}
	for _, a := range added {
		reused := func(old attribute) bool { return old.Name == "" || strings.EqualFold(old.Name, a.Name) }
		switch {
		case a.Generated:
		case slices.ContainsFunc(d.was.Columns, reused), slices.ContainsFunc(d.was.Dropped, reused):
			return "column " + a.Name + " may have the name of a dropped column"
		case a.Backfilled, a.Fill != nil && a.column().Fill == nil:
			return "column " + a.Name + " was added with a default"
		case slices.ContainsFunc(d.was.Members, d.moved): // a rewrite stores the default in the rows and forgets it
			return "column " + a.Name + " was added and the table was rewritten"
		}
	}
	return ""
}

// sameValues reports whether values of a type keep their text in a column's type.
func sameValues(oid uint32, modifier int32, to *attribute) bool {
	isText := func(oid uint32) bool { return oid == 25 || oid == 1043 }
	from, _ := typeOf(oid, modifier)
	return isText(oid) && isText(to.Base) || oid == to.Base && column.Widens(from, to.column().Type)
}

// moved reports whether a member has a new data file.
func (d drift) moved(m member) bool { return d.now.member(m.ID).File != m.File }

// files looks at the members that have a new data file. VACUUM FULL, CLUSTER and SET TABLESPACE change no values, and
// TRUNCATE of the whole table is in the log. ALTER TYPE, TRUNCATE of a partition and a time as an unlogged table are not.
func (d drift) files(ctx context.Context, c *session) (string, error) {
	altered := slices.ContainsFunc(d.was.Columns, func(a attribute) bool {
		now := d.now.numbered(a.Number)
		return now != nil && now.Version != a.Version
	})
	for _, m := range d.was.Members {
		now := d.now.member(m.ID)
		if !d.moved(m) || !altered && (m.ID == d.now.ID && d.now.Listed || now.Version == d.truncated) {
			continue
		}
		// Only the harmless commands keep the transaction ids of rows, so one old row proves that nothing else happened.
		old, err := holds(ctx, c, `SELECT EXISTS (SELECT FROM (SELECT xmin FROM ONLY `+now.Name+` LIMIT 100000) r WHERE age(r.xmin) > age($1::xid))
			AND to_regclass($2)::oid = $3::oid`, strconv.FormatUint(uint64(d.was.Horizon), 10), now.Name, fmt.Sprint(m.ID))
		if err != nil || !old {
			return now.Name + " was rewritten or truncated", err
		}
	}
	return "", nil
}

// newPartitions accepts those that were created as partitions, since all their rows are in the log, and empty ones.
func (d drift) newPartitions(ctx context.Context, c *session) (string, error) {
	var ids, names []string
	for _, m := range d.now.Members {
		if d.was.member(m.ID) != nil {
			continue
		}
		if m.File != 0 && m.File != m.ID {
			return "the new partition " + m.Name + " was rewritten or truncated", nil
		}
		ids, names = append(ids, fmt.Sprint(m.ID)), append(names, m.Name)
	}
	if ids == nil {
		return "", nil
	}
	// ATTACH PARTITION updates the rows of all columns. Only PARTITION OF leaves one that was written together with the system columns.
	harmless, err := holds(ctx, c, `SELECT bool_and(EXISTS (
			SELECT FROM pg_attribute a JOIN pg_attribute s ON s.attrelid = a.attrelid AND s.attnum = -1
			WHERE a.attrelid = id AND a.attinhcount > 0 AND a.xmin = s.xmin AND a.cmin = s.cmin
		)) OR bool_and(coalesce(pg_relation_size(id) = 0, false)) FROM unnest($1::oid[]) id`, "{"+strings.Join(ids, ",")+"}")
	if err != nil || !harmless {
		return "partition " + strings.Join(names, ", ") + " was attached", err
	}
	return "", nil
}

// holds runs a test. It is false if the user may not read the table, or the table is gone.
func holds(ctx context.Context, c *session, sql string, args ...string) (bool, error) {
	answer, err := one(ctx, c, sql, args...)
	if class := code(err); class == "42501" || class == "42P01" {
		return false, nil
	}
	return answer == "t", err
}

// merged returns the new definition with what has to be remembered of the old one.
func (d drift) merged() *definition {
	out := *d.now
	out.Columns, out.Dropped = slices.Clone(out.Columns), slices.Clone(d.was.Dropped)
	out.Announce = d.was.Announce || len(d.added()) > 0
	for _, a := range d.was.Columns {
		if now := out.numbered(a.Number); now == nil {
			out.Dropped = append(out.Dropped, a)
		} else if now.Fill == nil && now.Base == a.Base {
			now.Fill = a.Fill // VACUUM FULL removes it, perhaps before the log has reached the column's first row
		}
	}
	return &out
}
