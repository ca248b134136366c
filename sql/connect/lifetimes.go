package connect

import (
	"strconv"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// A session makes objects for its plans: the rows of createDataFrame and of checkpoints, fetched views, caches and
// inline UDFs. Each lasts while a holder names it. weir_batches.py reports the plans that Python has collected, so a
// script that makes DataFrames for months keeps only those that it can still use. Other clients report none.

// The kinds of holders.
type (
	planHolder       int64  // the leaf or the spark.sql with this plan id
	cacheHolder      int64  // the DataFrame with this plan id, for its cache
	randomHolder     int64  // the same, for the rows that keep its random values
	viewHolder       string // a temporary view
	checkpointHolder string // the client, until it removes this checkpoint
	staticHolder     string // the stream that stores rows at this location
)

// collectedTag begins the tag of a request that lists plan ids, after blanks.
const collectedTag = "weir.collected"

// snapshotPrefix begins the name of a DataFrame's list of files.
const snapshotPrefix = ownPrefix + "snapshot "

// trimEvery is the number of requests after which the engine forgets the tables and files that it has read.
const trimEvery = 1000

// lifetimes decides when objects are freed. All but collected needs the session's turn.
type lifetimes struct {
	objects  map[string]func() // what frees each, by its name
	holders  map[any][]string  // the names that each needs
	requests int

	collected struct {
		sync.Mutex
		plans []int64
	}
}

// report notes the collected plans in the tags of a request.
func (l *lifetimes) report(tags []string) {
	l.collected.Lock()
	defer l.collected.Unlock()
	for _, tag := range tags {
		list, ok := strings.CutPrefix(tag, collectedTag)
		for text := range strings.FieldsSeq(list) {
			if id, err := strconv.ParseInt(text, 10, 64); ok && err == nil {
				l.collected.plans = append(l.collected.plans, id)
			}
		}
	}
}

// namesIn returns what may be the names of objects in a tree. A view has the key of a cache before there is one.
func namesIn(tree syntax.Node) (names []string) {
	syntax.Walk(tree, func(n syntax.Node) bool {
		var name string
		switch n := n.(type) {
		case *syntax.TableName:
			name = n.Name[0].Name
		case *syntax.DerivedTable:
			name = n.Alias.Name.Name
		case *syntax.Call:
			name = n.Name.String()
		case *syntax.NamedArg:
			if id, ok := n.Value.(*syntax.Literal); ok && n.Name.Name == "snapshot" {
				name = snapshotPrefix + id.Value
			}
		}
		if hasAnyPrefix(name, ownPrefix, "udf_") {
			names = append(names, name)
		}
		return true
	})
	return names
}

// hold replaces what a holder needs. The name of an object is a holder too, which counts while that object is needed.
func (l *lifetimes) hold(holder any, names ...string) {
	delete(l.holders, holder)
	if names != nil {
		l.holders[holder] = names
	}
}

// holdFor keeps the objects in a tree while the client has a relation.
func (l *lifetimes) holdFor(relation *wire.Relation, tree syntax.Node) {
	if relation.Common != nil && relation.Common.PlanID != nil {
		l.hold(planHolder(*relation.Common.PlanID), namesIn(tree)...)
	}
}

// sweep frees the objects without a holder.
func (l *lifetimes) sweep() {
	needed := map[string]bool{}
	for _, names := range l.holders {
		for _, name := range names {
			needed[name] = true
		}
	}
	for name, free := range l.objects {
		if !needed[name] {
			free()
			delete(l.objects, name)
			delete(l.holders, name) // What only it has needed goes in the next sweep.
		}
	}
}

// collectGarbage begins each request.
func (r *request) collectGarbage() error {
	l := &r.lifetimes
	l.collected.Lock()
	plans := l.collected.plans
	l.collected.plans = nil
	l.collected.Unlock()
	for _, id := range plans {
		l.hold(planHolder(id))
		l.hold(cacheHolder(id))
		l.hold(randomHolder(id))
		delete(r.views.read, id)
		r.history.forget(id)
	}
	if plans != nil {
		l.sweep()
	}
	l.requests++
	if l.requests%trimEvery != 0 {
		return nil
	}
	return r.sql.Trim(r.ctx)
}
