package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// maxSchemaTries bounds the combinations of earlier schemas with which a definition is compiled.
const maxSchemaTries = 500

// plannedDefinition compiles the view's definition as its job did. A job keeps the columns that the lake's tables had
// when it was planned, and with later ones a star or a name can mean something else. The view does not record those
// columns, so this tries earlier schemas, newest first, until the plan has the view's fingerprint. If none has, it
// takes the first plan with the view's columns.
func (v *verifier) plannedDefinition(ctx context.Context, name string) (*matview.Definition, error) {
	earlier := &earlierLake{ctx: ctx, now: v.checker.lake, schemas: map[string][]*deltalake.Schema{}}
	var fitting *matview.Definition
	var failure error
	tries, queued := []map[string]int{{}}, map[string]bool{}
	for i := 0; i < min(len(tries), maxSchemaTries) && ctx.Err() == nil; i++ {
		earlier.age = tries[i]
		d, err := v.checker.session.Definition(earlier, name, v.info.Definition)
		switch {
		case err != nil:
		case d.View.Node == nil || d.View.Node.Op.(plan.Materialize).Fingerprint == v.info.Fingerprint:
			return d, nil
		case slices.EqualFunc(d.View.Node.Schema.Fields, v.schema.Fields, sameFieldName):
			fitting = cmp.Or(fitting, d)
		default:
			err = errors.New("its query now has other columns than the view, because an input has changed: rebuild it")
		}
		failure = cmp.Or(failure, err)
		older, err := earlier.olderAges()
		if err != nil {
			return nil, cmp.Or(failure, err)
		}
		for _, age := range older {
			if key := fmt.Sprint(age); !queued[key] {
				tries, queued[key] = append(tries, age), true
			}
		}
	}
	if fitting == nil {
		return nil, cmp.Or(ctx.Err(), failure)
	}
	return fitting, nil
}

func sameFieldName(a, b deltalake.Field) bool { return strings.EqualFold(a.Name, b.Name) }

// An earlierLake shows the tables of a lake with schemas that they had before.
type earlierLake struct {
	ctx     context.Context
	now     *lake.Lake
	schemas map[string][]*deltalake.Schema // of each table that was asked for, newest first; nil until they are needed
	age     map[string]int                 // which of them each table has
}

// Table implements streaming.Lake.
func (l *earlierLake) Table(name string) (*streaming.LakeTable, error) {
	t, err := l.now.ForJobs(l.ctx).Table(name)
	switch {
	case t == nil:
	case l.schemas[name] == nil:
		l.schemas[name] = nil
	default:
		t.Schema = l.schemas[name][l.age[name]]
	}
	return t, err
}

// olderAges returns the ages in which one table is one step older.
func (l *earlierLake) olderAges() (all []map[string]int, err error) {
	for _, name := range slices.Sorted(maps.Keys(l.schemas)) {
		if l.schemas[name] == nil {
			if l.schemas[name], err = l.history(name); err != nil {
				return nil, err
			}
		}
		age := maps.Clone(l.age)
		if age[name]++; age[name] < len(l.schemas[name]) {
			all = append(all, age)
		}
	}
	return all, nil
}

// history returns the schemas of a table, newest first. It finds their changes by bisection. For the versions that the
// log no longer has, it assumes that columns were added at the end.
func (l *earlierLake) history(name string) (all []*deltalake.Schema, err error) {
	t, snap, err := l.now.Snapshot(l.ctx, lake.InputOfJob(name))
	if err != nil {
		return nil, err
	}
	same := func(a, b deltalake.Field) bool { return a.Name == b.Name && a.Type.Equal(b.Type) }
	var since int64 // the first version that is known to have the last schema of all
	for snap != nil {
		schema := snap.Schema()
		all, since, snap = append(all, schema), snap.Version(), nil
		for from := int64(0); from < since; {
			middle := (from + since) / 2
			s, err := t.At(l.ctx, middle)
			if gone, ok := errors.AsType[*deltalake.VersionError](err); ok && gone.Gone {
				from = middle + 1
			} else if err != nil {
				return nil, err
			} else if slices.EqualFunc(s.Schema().Fields, schema.Fields, same) {
				since = middle
			} else {
				from, snap = middle+1, s
			}
		}
	}
	oldest := all[len(all)-1].Fields
	for n := len(oldest) - 1; n > 0 && since > 0; n-- {
		all = append(all, &deltalake.Schema{Fields: oldest[:n]})
	}
	return all, nil
}
