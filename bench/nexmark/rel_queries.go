package nexmark

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/rel/lower"
	"github.com/weirstream/weir/stream"
)

// relQueries are the queries as logical plans. The comments of Q1, Q4, Q5 and Q9 have their SQL. Like those Go jobs,
// a plan reads only the columns that it needs.
var relQueries = map[string]func(p *planner) *rel.Node{
	"q1": func(p *planner) *rel.Node {
		bids := p.input("bid", "auction, bidder, price, bid_date_time, bid_extra")
		return p.project(bids, "auction", "bidder", "0.908 * price AS price", "bid_date_time AS date_time", "bid_extra AS extra")
	},
	"q4": func(p *planner) *rel.Node {
		finals := p.add("finals", rel.Aggregate{
			Keys: []string{"id", "category"}, Calls: []rel.Call{{Name: "final", Function: "max", Argument: rel.Col("price")}},
		}, p.validBids("id, date_time, expires, category", "auction, price, bid_date_time"))
		averages := p.add("averages", rel.Aggregate{
			Keys: []string{"category"}, Calls: []rel.Call{{Name: "mean", Function: "avg", Argument: rel.Col("final")}},
		}, finals)
		return p.project(averages, "category", "cast(mean as long) AS avg_final")
	},
	"q5": func(p *planner) *rel.Node {
		counts := p.add("counts", rel.Aggregate{
			Keys: []string{"auction"}, Calls: []rel.Call{{Name: "num", Function: "count"}},
			Window: &rel.Window{Size: 10 * time.Second, Slide: 2 * time.Second, End: "window_end"},
		}, p.input("bid", "auction"))
		hottest := p.add("hottest", rel.TopN{Order: []rel.SortKey{highest("num")}, N: 1, Rank: true, Window: &rel.Window{Size: 2 * time.Second}}, counts)
		return p.project(hottest, "auction", "num", "window_end")
	},
	"q9": func(p *planner) *rel.Node {
		joined := p.validBids("id, item_name, description, initial_bid, reserve, date_time, expires, seller, category, extra", "auction, bidder, price, bid_date_time, bid_extra")
		return p.add("winners", rel.TopN{Partition: []string{"id"}, Order: []rel.SortKey{highest("price"), {Column: "bid_date_time"}}, N: 1}, joined)
	},
}

func highest(name string) rel.SortKey {
	return rel.SortKey{Column: name, Order: column.Order{Descending: true, NullsLast: true}}
}

// RelQueries returns the names of the queries that exist as logical plans.
func RelQueries() []string { return slices.Sorted(maps.Keys(relQueries)) }

// RelQuery returns the job that runs a query as a logical plan.
func RelQuery(name string) (func(*stream.Graph) error, error) {
	query := relQueries[name]
	if query == nil {
		return nil, fmt.Errorf("nexmark: there is no plan of query %q: there are %s", name, strings.Join(RelQueries(), ", "))
	}
	var p planner
	if query(&p); p.err != nil {
		return nil, p.err
	}
	plan, err := p.FuseJoins()
	if err != nil {
		return nil, err
	}
	return func(g *stream.Graph) error {
		events, inputs := Events(g), map[string]lower.Rows{}
		for _, n := range plan.Nodes {
			if _, ok := n.Op.(rel.Input); ok {
				inputs[n.Name] = eventTables[n.Name].rows(events, n.Name, n.Schema)
			}
		}
		rows, err := lower.Build(g, plan, lower.Options{Pipeline: name, Inputs: inputs})
		if err != nil {
			return err
		}
		return Answer(g, rows[plan.Nodes[len(plan.Nodes)-1]])
	}, nil
}

// A planner builds a plan. After its first error it adds nothing.
type planner struct {
	rel.Plan
	err error
}

func (p *planner) add(name string, op rel.Op, inputs ...*rel.Node) (n *rel.Node) {
	if p.err == nil {
		n, p.err = p.Add(name, op, inputs...)
	}
	return n
}

func (p *planner) expr(text string) (e *expr.Expr) {
	if p.err == nil {
		e, p.err = expr.Parse(text)
	}
	return e
}

func (p *planner) input(table, columns string) *rel.Node {
	op := rel.Input{Key: eventTables[table].key}
	if p.err == nil {
		op.Schema, p.err = eventTables[table].schema(columns)
	}
	return p.add(table, op)
}

// project takes columns as "name" or "expression AS name".
func (p *planner) project(in *rel.Node, columns ...string) *rel.Node {
	var op rel.Project
	for _, c := range columns {
		text, name, renamed := strings.Cut(c, " AS ")
		if !renamed {
			name = text
		}
		op.Columns = append(op.Columns, rel.Column{Name: name, Value: p.expr(text)})
	}
	return p.add("select", op, in)
}

// validBids joins auctions with the bids that were placed while they were open.
func (p *planner) validBids(auctionColumns, bidColumns string) *rel.Node {
	return p.add("valid bids", rel.Join{
		LeftKeys: []string{"id"}, RightKeys: []string{"auction"}, Residual: p.expr("bid_date_time BETWEEN date_time AND expires"),
		LeftTime: "date_time", RightTime: "bid_date_time",
	}, p.input("auction", auctionColumns), p.input("bid", bidColumns))
}
