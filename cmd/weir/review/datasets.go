package review

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/syntax"
)

// Datasets writes what becomes of the outputs of a job. Those that do not change share one line.
func (p *Page) Datasets(all []api.OutputChange) { p.datasets(1, all) }

func (p *Page) datasets(level int, all []api.OutputChange) {
	var same []string
	for _, c := range all {
		if isUnchanged(c) {
			same = append(same, c.Name)
		}
	}
	p.notes("unchanged", strings.Join(same, ", "))
	shown := map[string]bool{}
	defer func(indent string) { p.indent = indent }(p.indent)
	for _, c := range all {
		if isUnchanged(c) {
			continue
		}
		p.heading(level, "%s: %s", c.Name, nameOfWay(c.Way))
		p.notes("why", c.Why)
		p.notes("renamed from", c.RenamedFrom)
		p.notes("columns", columnChanges(c))
		p.notes("reads", reads(c)...)
		p.notes("needs consent", c.Loses...)
		p.notes("rewrites history", c.Rewrites...)
		p.notes("note", c.Notes...)
		p.coverage(c)
		p.block("diff", sqlDiff(c, shown))
	}
}

// coverage writes the exceptions that an output has after a change, and marks those that the change adds.
func (p *Page) coverage(c api.OutputChange) {
	for _, e := range c.Exceptions {
		p.notes("new exception", e.String())
	}
	for _, e := range cmp.Or(c.Coverage, new(api.Coverage)).Exceptions {
		if e.Epoch != 0 {
			p.notes("keeps the exception", cmp.Or(strings.Join(e.Columns, ", "), "all rows")+": "+e.Reason)
		}
	}
}

func isUnchanged(c api.OutputChange) bool {
	return c.Way == api.WayKeep && len(c.Loses)+len(c.Rewrites)+len(c.Notes)+len(c.Exceptions) == 0 &&
		c.RenamedFrom+columnChanges(c)+sqlDiff(c, map[string]bool{}) == ""
}

func nameOfWay(w api.Way) string { return strings.ReplaceAll(string(w), "_", " ") }

func columnChanges(c api.OutputChange) string {
	if c.After == nil {
		return ""
	}
	var all []string
	if c.Before == nil {
		for _, now := range c.After.Columns {
			all = append(all, now.Name+" "+now.Type)
		}
		return strings.Join(all, ", ")
	}
	for _, now := range c.After.Columns {
		i := slices.IndexFunc(c.Before.Columns, func(old api.OutputColumn) bool { return succeeds(now, old) })
		if i < 0 {
			all = append(all, "adds "+now.Name+" "+now.Type)
			continue
		}
		old := c.Before.Columns[i]
		if old.Name != now.Name {
			all = append(all, "renames "+old.Name+" to "+now.Name)
		}
		if old.Type != now.Type {
			all = append(all, fmt.Sprintf("changes %s from %s to %s", now.Name, old.Type, now.Type))
		}
	}
	for _, old := range c.Before.Columns {
		if !slices.ContainsFunc(c.After.Columns, func(now api.OutputColumn) bool { return succeeds(now, old) }) {
			all = append(all, "drops "+old.Name)
		}
	}
	return strings.Join(all, ", ")
}

func succeeds(now, old api.OutputColumn) bool { return strings.EqualFold(now.From, old.Name) }

func reads(c api.OutputChange) (all []string) {
	for _, r := range c.Reads {
		text := r.Input + " from its start"
		if r.Records > 0 {
			text += ", about " + count(r.Records, "record")
		}
		if r.Files > 0 {
			text += ", " + count(r.Files, "file")
		}
		if r.Bytes > 0 {
			text += ", " + size(r.Bytes)
		}
		if r.Missing != "" {
			text += "; " + r.Missing
		}
		all = append(all, text)
	}
	if all == nil && (c.Way == api.WayDerive || c.Way == api.WayContinue) {
		return []string{"no earlier input"}
	}
	return all
}

func count(n int64, noun string) string {
	digits := fmt.Sprint(n)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	if n != 1 {
		noun += "s"
	}
	return digits + " " + noun
}

func size(bytes int64) string {
	n, units := float64(bytes)/1024, "KMGTPE"
	for n >= 1024 {
		n, units = n/1024, units[1:]
	}
	return fmt.Sprintf("%.1f %ciB", n, units[0])
}

// sqlDiff compares the definitions of an output. They have the values of parameters, and no comments or credentials.
// The SQL of a new or a removed output is left to the reviewer's own diff of the files.
// Outputs share statements, so each changed one is added to shown, and appears only once.
func sqlDiff(c api.OutputChange, shown map[string]bool) string {
	if c.Before == nil || c.After == nil {
		return ""
	}
	before, after := statements(c.Before.SQL), statements(c.After.SQL)
	changed := func(own, other []string, sign string) (script string) {
		for _, s := range own {
			if !slices.Contains(other, s) && !shown[sign+s] {
				script, shown[sign+s] = script+inLines(s), true
			}
		}
		return script
	}
	var lines []string
	for line := range strings.Lines(udiff.Unified("", "", changed(before, after, "-"), changed(after, before, "+"))) {
		if strings.HasPrefix(line, "@@") { // its line numbers are not those of any file
			line = " ...\n"
		}
		lines = append(lines, line[:1]+" "+line[1:])
	}
	const header = 3 // two names and the first range
	return strings.Join(lines[min(header, len(lines)):], "")
}

func statements(script string) (all []string) {
	for _, span := range syntax.Split(script, syntax.Spark) {
		all = append(all, span.Of(script))
	}
	return all
}

var (
	clauses   = strings.Fields("SELECT FROM WHERE GROUP HAVING QUALIFY WINDOW ORDER LIMIT UNION INTERSECT EXCEPT WITH")
	joinWords = strings.Fields("JOIN LEFT RIGHT FULL INNER CROSS OUTER SEMI ANTI NATURAL")
)

// inLines breaks a statement into a line for each clause, selected column, declared column and option.
func inLines(text string) string {
	type scope struct{ query, list bool } // whether clauses and commas break lines within a pair of parentheses
	var b strings.Builder
	var declares bool // the statement is a CREATE TABLE, and no query has begun
	open, tokens := []scope{{query: true}}, syntax.Lex(text, syntax.Spark)
	for i, t := range tokens[:len(tokens)-1] {
		last, next, in := tokens[max(i-1, 0)], tokens[i+1], &open[len(open)-1]
		gap, indent := text[min(last.To, t.From):t.From], "\n"+strings.Repeat("  ", len(open)-1)
		isCall := next.Is("(") && next.From == t.To
		joins := slices.ContainsFunc(joinWords, t.Is) && !slices.ContainsFunc(joinWords, last.Is)
		switch {
		case i == 0:
			in.list = t.Is("SELECT")
		case in.query && !isCall && !last.Is(".") && !last.Is("DISTINCT") && (joins || slices.ContainsFunc(clauses, t.Is)):
			gap, in.list = indent, t.Is("SELECT")
		case in.list && in.query && (last.Is(",") || last.Is("SELECT")):
			gap = indent + "  "
		case in.list && (last.Is(",") || last.Is("(")):
			gap = indent
		}
		b.WriteString(gap + t.Of(text))
		declares = (declares || t.Is("TABLE") && last.Is("CREATE")) && !t.Is("SELECT")
		if t.Is("(") {
			open = append(open, scope{query: next.Is("SELECT") || next.Is("WITH"), list: declares && len(open) == 1})
		} else if t.Is(")") && len(open) > 1 {
			open = open[:len(open)-1]
		}
	}
	return b.String() + "\n"
}
