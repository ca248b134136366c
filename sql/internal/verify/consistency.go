package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/sql/internal/result"
)

// A cut has one version of each table upstream of a version of a view: the newest that any path records.
//
// Paths can record different versions without a fault, because a checkpoint that changes no row commits nothing. With
//
//	gap@7 reads t@5 and a@2, and a@2 records t@3
//
// the cut is {t@5, a@2}. If a over t@5 has the rows of a@2, all is well. Otherwise gap is computed from those other
// rows, and compared again.
type cut struct {
	checker *Checker
	last    *storedVersion
	tables  map[string]*storedVersion // by id

	replaced map[string]replacement // by id, for the tables that recompute has visited
	mixed    []string               // describes the recorded versions that are behind the cut
	doubts   []string               // the views whose recomputed rows may never have been due
	unknown  []string               // describes the versions that are gone, or that the user may not read
	err      error                  // of any other version that could not be read
}

// A replacement is what a view reads in place of the recorded version of a table.
type replacement struct {
	version int64
	rows    string // an item of FROM, if the rows that the cut implies are not those of the version
}

func (checker *Checker) cutOf(ctx context.Context, last *storedVersion) *cut {
	c := &cut{checker: checker, last: last, tables: map[string]*storedVersion{}, replaced: map[string]replacement{}}
	c.add(ctx, last)
	for behind := true; behind; {
		behind = c.alignCheckpoints(ctx)
	}
	return c
}

// add puts a version into the cut, with those that it was computed from.
func (c *cut) add(ctx context.Context, s *storedVersion) {
	c.tables[s.id] = s
	if !s.isConsistent() {
		return
	}
	for _, in := range s.tables {
		in.Version = max(in.Version, c.roundVersion(in.id))
		if have := c.tables[in.id]; have != nil && have.Version >= in.Version {
			continue
		}
		c.add(ctx, c.read(ctx, in))
	}
}

// read takes a version that it cannot read as one of a first table. That includes a table with a URL, which a record
// has without the options that are needed to open it.
func (c *cut) read(ctx context.Context, at TableVersion) *storedVersion {
	if !strings.Contains(at.Name, "://") {
		switch s, err := c.checker.readVersion(ctx, at); {
		case err == nil:
			return s
		case errors.As(err, new(obstacle)) || errors.As(err, new(*catalog.DeniedError)):
			if _, sealed := c.checker.sealAfter(ctx, at); sealed {
				err = errors.New("an erasure has cut its history")
			}
			c.unknown = append(c.unknown, fmt.Sprintf("unknown inputs of %s (%v)", at.Name, err))
		default:
			c.err = err
		}
	}
	return &storedVersion{TableVersion: at}
}

// roundVersion returns the one version of a table that the last view says it reflects, or -1.
func (c *cut) roundVersion(id string) int64 {
	if r, ok := c.last.record.Reflects[id]; ok && r.Min == r.Max {
		return r.Max
	}
	return -1
}

// laterViews returns the views in the cut that the job of s has committed at later checkpoints.
func (c *cut) laterViews(s *storedVersion) (later []*storedVersion) {
	for _, other := range c.tables {
		if other != c.last && s.isConsistent() && other.isConsistent() &&
			other.record.Job == s.record.Job && other.record.Epoch > s.record.Epoch {
			later = append(later, other)
		}
	}
	return later
}

// alignCheckpoints advances the views that were read at an earlier checkpoint than another view of their job by one
// version, and reports whether there were any.
func (c *cut) alignCheckpoints(ctx context.Context) (advanced bool) {
	for _, s := range c.tables {
		later := c.laterViews(s)
		if later == nil || s.Version == s.newest {
			continue
		}
		next := c.read(ctx, TableVersion{s.Name, s.Version + 1, s.id})
		if next.record == nil || next.record.Job != s.record.Job {
			continue
		}
		if slices.ContainsFunc(later, func(other *storedVersion) bool { return other.record.Epoch >= next.record.Epoch }) {
			c.add(ctx, next)
			advanced = true
		}
	}
	return advanced
}

// hasRead reports whether a record says that the job of s went on to a version of its input without changing s.
func (c *cut) hasRead(s *storedVersion, input TableVersion) bool {
	readsIt := func(other *storedVersion) bool { return slices.Contains(other.tables, input) }
	return c.roundVersion(input.id) == input.Version || slices.ContainsFunc(c.laterViews(s), readsIt)
}

// recompute compares a view with its query over the cut, after doing so for the views that it reads. It returns nil if
// there is nothing to compare, as when the view has recorded exactly the cut.
func (c *cut) recompute(ctx context.Context, s *storedVersion, out result.Output) (*verifier, error) {
	if _, visited := c.replaced[s.id]; visited {
		return nil, nil
	}
	c.replaced[s.id] = replacement{version: s.Version}
	if !s.isConsistent() {
		return nil, nil
	}
	var behind []string
	rowsDiffer, accounted := false, s != c.last
	for _, in := range s.tables {
		input := c.tables[in.id]
		if _, err := c.recompute(ctx, input, nil); err != nil {
			return nil, err
		}
		rowsDiffer = rowsDiffer || c.replaced[in.id].rows != ""
		if in.Version < input.Version {
			behind = append(behind, fmt.Sprintf("versions %d and %d of %s", in.Version, input.Version, in.Name))
			in.Version = input.Version
			accounted = accounted && c.hasRead(s, in)
		}
	}
	if behind == nil && !rowsDiffer {
		return nil, nil
	}
	v := c.checker.newVerifier(s.Name, s.Version)
	v.replaced = c.replaced
	err := v.run(ctx, out)
	if err == nil && v.Verdict == Different && s != c.last && len(v.behavior.Stamped) > 0 {
		err = cannot("its rows differ there, and %s is derived from now()", v.behavior.Stamped[0])
	}
	if errors.As(err, new(obstacle)) || errors.As(err, new(*catalog.DeniedError)) {
		return nil, cannot("its inputs record %s, and %s cannot be recomputed from the newer: %s",
			strings.Join(distinct(append(behind, c.mixed...)), ", "), s.Name, err.Error())
	}
	if err != nil || v.Verdict == Equal {
		return v, err
	}
	c.replaced[s.id], c.mixed = replacement{s.Version, v.expected}, append(c.mixed, behind...)
	if accounted && !rowsDiffer && s.movingInputs() > 1 {
		// The clock or another input may have moved in the same checkpoint and cancelled the change. Nothing records that.
		c.doubts = append(c.doubts, s.Name)
	}
	return v, nil
}

// checkConsistency changes the verdict of a view that agrees with its direct inputs, but not with its query over one
// version of each table upstream of it.
func (v *verifier) checkConsistency(ctx context.Context, out result.Output) error {
	c := v.checker.cutOf(ctx, v.stored)
	if c.err != nil {
		return c.err
	}
	again, err := c.recompute(ctx, v.stored, out)
	if err != nil {
		return err
	}
	if again != nil && again.Verdict == Different {
		v.Verification = again.Verification
		v.Reason = "it mixes " + strings.Join(distinct(c.mixed), ", ")
		if c.doubts != nil {
			return cannot("%s, unless the clock or another input of %s cancelled that change without a commit",
				v.Reason, strings.Join(c.doubts, " or "))
		}
		return nil
	}
	for _, r := range v.stored.record.Reflects {
		if r.Min < r.Max && c.unknown != nil {
			return cannot("it records several versions of a table, and has %s", c.unknown[0])
		}
	}
	v.Allowed, v.lenient = append(v.Allowed, distinct(c.unknown)...), v.lenient || c.unknown != nil
	return context.Cause(ctx)
}

func distinct[T cmp.Ordered](all []T) []T { return slices.Compact(slices.Sorted(slices.Values(all))) }
