package jobs

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	errNeedlessHarm = errors.New("the plan is needlessly harmful")
	errNoConsent    = errors.New("the plan loses something without asking")
)

// An editPlan is the output of weir apply -o json.
type editPlan struct {
	Steps []struct {
		Action, Kind, Name, Refused string
		Details, Loses              []string
		Datasets                    []editChange
	}
}

type editChange struct {
	Name, Way, Why, Carries string
	DerivedFrom             []string `json:"derived_from"`
	Loses, Notes, Partial   []string
	After                   struct{ Columns []struct{ Name, From string } }
}

func (c editChange) predecessor(name string) string {
	for _, column := range c.After.Columns {
		if column.Name == name {
			return column.From
		}
	}
	return ""
}

// changeOf returns the record of an output. A plan that has none promises to keep the output.
func (p *editPlan) changeOf(d *dataset) editChange {
	for _, s := range p.Steps {
		for _, c := range s.Datasets {
			if c.Name == d.name && c.Way != "remove" {
				return c
			}
		}
	}
	return editChange{Name: d.name, Way: "keep"}
}

func (p *editPlan) losses() (all []string) {
	for _, s := range p.Steps {
		all = append(all, s.Loses...)
	}
	return all
}

var loseHistoryAdvice = regexp.MustCompile(`--lose-history[ =](\w+(?:[.,]\w+)*)`)

// wantedNames returns the datasets that the refusals of the plan ask to be named.
func (p *editPlan) wantedNames() (all []string) {
	for _, s := range p.Steps {
		for _, match := range loseHistoryAdvice.FindAllStringSubmatch(s.Refused, -1) {
			all = append(all, strings.Split(match[1], ",")...)
		}
	}
	return all
}

func (p *editPlan) String() (text string) {
	for _, s := range p.Steps {
		text += fmt.Sprintf("%s %s %s %q %s\n", s.Action, s.Kind, s.Name, s.Details, s.Refused)
		for _, c := range s.Datasets {
			text += fmt.Sprintf("  %s: %s %s", c.Name, c.Way, c.Carries)
			if c.Way != "keep" {
				text += fmt.Sprintf(" (%s) %v %q", c.Why, c.After.Columns, c.Notes)
			}
			text += "\n"
		}
		text += linesNotIn("  loses: ", s.Loses, nil)
	}
	return text
}

// A planReview judges the ways of a plan by the drafts alone.
type planReview struct {
	plan          *editPlan
	before, after *draft
	expired       bool     // the topic has lost records
	named         []string // by --lose-history
}

func (r planReview) check() error {
	mayLose := slices.ContainsFunc(r.before.datasets, func(d *dataset) bool { return r.after.dataset(d.id) == nil })
	if shops := r.before.dataset("shops"); shops != nil { // a new type rewrites the table of a flow
		mayLose = mayLose || slices.ContainsFunc(r.after.dataset("shops").columns, func(c draftColumn) bool {
			return shops.column(c.id) != nil && shops.column(c.id).cast != c.cast
		})
	}
	for _, d := range r.after.outputs() {
		change, was := r.plan.changeOf(d), r.before.dataset(d.id)
		isNamed := slices.Contains(r.named, d.name)
		if !isNamed && (change.Way == "lose_history" || change.Loses != nil && r.plan.losses() == nil) {
			return fmt.Errorf("%w: %s", errNoConsent, d.name)
		}
		if was == nil || was.job != d.job || r.before.readsTopic(was) != r.after.readsTopic(d) { // it has no state here
			if isNamed && !r.expired {
				return fmt.Errorf("%w: %s loses history, though the topic has all records", errNeedlessHarm, d.name)
			}
			mayLose = mayLose || was != nil || isNamed
			continue
		}
		ways := r.allowedWays(was, d)
		mayAsk, mustAsk := r.consentFor(was, d)
		isOnlyCopy := d.kind == flowDataset || r.expired && r.after.readsTopic(d)
		mayLose = mayLose || mayAsk && isOnlyCopy || was.name != d.name && r.after.renamed[d.name] == ""
		switch {
		case !slices.Contains(ways, change.Way) || isNamed && (d.kind != flowDataset || !mayAsk):
			return fmt.Errorf("%w: %s takes the way %s with the names %v, and should take one of %v",
				errNeedlessHarm, d.name, change.Way, r.named, ways)
		case change.Way != "continue":
			continue
		case mustAsk && change.Loses == nil:
			return fmt.Errorf("%w: %s drops a column or has a partial total", errNoConsent, d.name)
		}
		for _, c := range d.columns {
			old := was.column(c.id)
			isSame := old != nil && old.function == c.function && r.before.valueOf(was, *old) == r.after.valueOf(d, c)
			if d.kind == viewDataset && isSame && change.predecessor(c.name) == "" {
				return fmt.Errorf("%w: %s does not keep the values of %s", errNeedlessHarm, d.name, c.name)
			}
			mixes := old != nil && !isSame && old.form != c.form && change.predecessor(c.name) == old.name
			if d.kind == viewDataset && mixes && change.Carries == "rows" && change.Loses == nil {
				return fmt.Errorf("%w: %s mixes two expressions in %s", errNoConsent, d.name, c.name)
			}
		}
	}
	if losses := r.plan.losses(); losses != nil && !mayLose {
		return fmt.Errorf("%w: it asks for consent to %q", errNeedlessHarm, losses)
	}
	return nil
}

// allowedWays returns those that an output may take if it stays in its job.
func (r planReview) allowedWays(was, d *dataset) []string {
	sameRecords := !r.inputChanges(d) && was.join == d.join && was.trap == d.trap &&
		r.before.filterOf(was) == r.after.filterOf(d)
	sameValues := slices.EqualFunc(was.columns, d.columns, func(a, b draftColumn) bool {
		if a.name = b.name; a.function != "" && !d.windowed {
			a.cast = b.cast
		}
		return a == b
	})
	switch {
	case d.kind == flowDataset:
		return []string{"keep", "continue"}
	case sameRecords && was.having == d.having && slices.Equal(was.columns, d.columns):
		return []string{"keep"}
	case sameRecords && sameValues && d.kind == viewDataset:
		if change := r.plan.changeOf(d); r.expired && change.Carries == "state" {
			return []string{"derive", "continue"} // both compute all rows from the state
		}
		return []string{"keep", "derive"}
	case r.expired && r.after.readsTopic(d):
		return []string{"keep", "derive", "rebuild", "continue"}
	}
	return []string{"keep", "derive", "rebuild"}
}

// inputChanges reports whether the edit concerns anything that an output reads.
func (r planReview) inputChanges(d *dataset) bool {
	differs := func(id string) bool { return !slices.Equal(r.before.dataset(id).columns, r.after.dataset(id).columns) }
	in := r.after.dataset(d.input)
	return differs(in.id) || d.join != "" && differs("shops") ||
		in.kind == viewDataset && (r.plan.changeOf(in).Way != "keep" || r.inputChanges(in)) ||
		in.kind == flowDataset && r.inputChanges(in)
}

// consentFor reports whether an output that continues may ask for consent, and whether it must.
func (r planReview) consentFor(was, d *dataset) (may, must bool) {
	for _, old := range was.columns {
		now := d.column(old.id)
		may = may || now == nil || r.before.valueOf(was, old) != r.after.valueOf(d, *now) ||
			r.before.typeOf(was, old) != r.after.typeOf(d, *now)
	}
	for _, c := range d.columns {
		sameFunction := func(old draftColumn) bool { return old.function == c.function }
		must = must || c.function != "" && c.source != "" && !slices.ContainsFunc(was.columns, sameFunction)
	}
	may = may || d.kind == sinkDataset || was.join+d.join != "" ||
		d.isGrouped() && (r.inputChanges(d) || !slices.Equal(was.columns, d.columns))
	return may, d.kind == viewDataset && (must || len(d.columns) < len(was.columns))
}
