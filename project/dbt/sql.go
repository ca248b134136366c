package dbt

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/model/dagdef"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/schedule"
)

func (m *Manifest) dialectOf(n *Node) syntax.Dialect {
	if n.Config.Meta.Dialect == "spark" || m.Metadata.Adapter == "spark" || m.Metadata.Adapter == "databricks" {
		return syntax.Spark
	}
	return syntax.DuckDB
}

func printName(name syntax.Name, d syntax.Dialect) string {
	return syntax.Print(&syntax.TableName{Name: name}, d)
}

// inputs returns the nodes that one reads. dbt has put the SQL of an ephemeral model into that of its reader.
func (m *Manifest) inputs(n *Node) (all []*Node) {
	for _, id := range n.DependsOn.Nodes {
		if input := m.Nodes[id]; input == nil && m.Sources[id] != nil {
			all = append(all, m.Sources[id])
		} else if input != nil && input.Config.Materialized == "ephemeral" {
			all = append(all, m.inputs(input)...)
		} else if input != nil {
			all = append(all, input)
		}
	}
	return all
}

// query returns the SQL of a node, in which each input has the name that nameOf gives it, quoted for a dialect.
func (m *Manifest) query(n *Node, d syntax.Dialect, nameOf func(*Node) syntax.Name) string {
	inputs := slices.DeleteFunc(append(m.inputs(n), n), func(input *Node) bool { return input.Relation == "" })
	// Without quotes, one name can be the start of another.
	slices.SortFunc(inputs, func(a, b *Node) int { return len(b.Relation) - len(a.Relation) })
	var pairs []string
	for _, input := range inputs {
		pairs = append(pairs, input.Relation, printName(nameOf(input), d))
	}
	return strings.NewReplacer(pairs...).Replace(n.Code)
}

// Job returns the SQL job of a materialized view. Its query keeps the lines of the model.
func (m *Manifest) Job(n *Node) (string, error) {
	text := "SET 'sql.dialect' = 'spark'; CREATE MATERIALIZED VIEW " + printName(n.Table(), syntax.Spark) + n.clauses()
	// A stream cannot read a view of the lake, so it gets the queries of those that are models. They keep their schemas,
	// or else a common table expression of the same name would hide them.
	queue := []*Node{n}
	nameOf := func(input *Node) syntax.Name {
		if input.Config.Materialized == "view" && !slices.Contains(queue, input) {
			queue = append(queue, input)
		}
		return input.Table()
	}
	for i := 0; i < len(queue); i++ {
		query := m.query(queue[i], syntax.Spark, nameOf)
		if m.dialectOf(queue[i]) == syntax.DuckDB {
			rewritten, err := asSpark(m.query(queue[i], syntax.DuckDB, nameOf))
			if err != nil {
				return "", fmt.Errorf("the model %s cannot be kept up as a stream: %s: %w", n.Name, queue[i].File, err)
			}
			// If Spark reads the text as the same tree, it stays, and so do the lines of its mistakes.
			if tree, err := syntax.Parse(query, syntax.Spark); err != nil || syntax.Print(tree, syntax.Spark) != rewritten {
				query = rewritten
			}
		}
		if i > 0 {
			text += "CREATE TEMPORARY VIEW " + printName(queue[i].Table(), syntax.Spark)
		}
		text += " AS " + query + "\n;" + queue[i].Config.Header + "\n;"
	}
	return text, nil
}

// clauses returns the part of a view's statement that its config describes.
func (n *Node) clauses() (text string) {
	for i, columns := range []any{n.Config.PartitionBy, n.Config.ClusterBy} {
		if list := strings.Fields(strings.Trim(fmt.Sprint(columns), "[]")); columns != nil {
			joined := strings.ReplaceAll(strings.Join(list, ", "), ",,", ",")
			text += fmt.Sprintf(" %s BY (%s)", []string{"PARTITIONED", "CLUSTER"}[i], joined)
		}
	}
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(n.Config.Properties)) {
		value := fmt.Sprint(n.Config.Properties[key])
		if number, ok := n.Config.Properties[key].(float64); ok { // Sprint writes a large one with an exponent
			value = strconv.FormatFloat(number, 'f', -1, 64)
		}
		pairs = append(pairs, syntax.QuoteString(key, syntax.Spark)+" = "+syntax.QuoteString(value, syntax.Spark))
	}
	if pairs != nil {
		text += " TBLPROPERTIES (" + strings.Join(pairs, ", ") + ")"
	}
	return text
}

// Tasks returns what dbt runs, as a DAG. A task and its file are named by the id of their node.
func (m *Manifest) Tasks() schedule.DAG {
	d := schedule.DAG{Name: "dbt", Files: map[string]string{}}
	for _, id := range slices.Sorted(maps.Keys(m.Nodes)) {
		n := m.Nodes[id]
		head := "CREATE OR REPLACE TABLE %s AS "
		switch n.Config.Materialized {
		case "materialized_view", "ephemeral", "seed":
			continue
		case "view":
			head = "CREATE OR REPLACE VIEW %s AS "
		case "incremental", "snapshot": // their tables can have further columns
			head = "INSERT INTO %s BY NAME "
		}
		if n.Language == "python" {
			continue
		}
		if d.Files[id] = m.query(n, m.dialectOf(n), (*Node).Table); n.Kind != "test" {
			d.Files[id] = fmt.Sprintf(head, printName(n.Table(), m.dialectOf(n))) + d.Files[id]
		}
		process := &schedule.Process{Command: []string{"weir", "task", "sql", id}}
		if m.dialectOf(n) == syntax.Spark {
			process.Command = append(process.Command, dagdef.SparkFlag)
		}
		d.Tasks = append(d.Tasks, schedule.Task{Name: id, After: n.DependsOn.Nodes, Process: process})
	}
	return d
}
