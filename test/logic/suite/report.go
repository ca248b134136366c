package suite

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A Report collects verdicts. The zero value is empty.
type Report struct {
	places   []string
	counts   map[string]*[verdicts]int
	outcomes []*outcome
	byBlock  map[*block]*outcome
}

// An outcome has what went wrong with one case.
type outcome struct {
	*Case
	ran    bool
	places map[string][]string // by the verdict and the answer that they share
}

func (r *Report) add(p Place, c *Case, v Verdict, got Answer) {
	if r.counts == nil {
		r.counts, r.byBlock = map[string]*[verdicts]int{}, map[*block]*outcome{}
	}
	if r.counts[p.Name] == nil {
		r.places, r.counts[p.Name] = append(r.places, p.Name), new([verdicts]int)
	}
	o := r.byBlock[c.block]
	if o == nil {
		o = &outcome{Case: c, places: map[string][]string{}}
		r.outcomes, r.byBlock[c.block] = append(r.outcomes, o), o
	}
	o.ran = o.ran || v != Inapplicable
	r.counts[p.Name][v]++
	if v >= Nullability {
		text := fmt.Sprintf("%s: %s", v, got.brief(c.Kind))
		o.Case, o.places[text] = c, append(o.places[text], p.Name)
	}
}

func (a Answer) brief(kind Kind) string {
	return fmt.Sprintf("%.700s", strings.Join(a.lines(kind), " ; "))
}

// Count returns how often some verdicts were given, in all places.
func (r *Report) Count(some ...Verdict) (n int) {
	for _, counts := range r.counts {
		for _, v := range some {
			n += counts[v]
		}
	}
	return n
}

func (r *Report) failures() int { return r.Count(Nullability, Refused, Accepted, Different) }

// Unplaced returns the positions of the cases to which no place applies.
func (r *Report) Unplaced() (positions []string) {
	for _, o := range r.outcomes {
		if !o.ran {
			positions = append(positions, o.where())
		}
	}
	return positions
}

// Summary returns a table with the number of each verdict in each place.
func (r *Report) Summary() string {
	text := fmt.Sprintf("%-10s", "place")
	for v := range verdicts {
		text += fmt.Sprintf("%12s", v)
	}
	for _, place := range r.places {
		text += fmt.Sprintf("\n%-10s", place)
		for _, n := range r.counts[place] {
			text += fmt.Sprintf("%12d", n)
		}
	}
	return text
}

var feature = regexp.MustCompile(`\b(\w+)\(|\b(join|pivot|unpivot|union|except|intersect|over|rollup|cube|interval)\b`)

// features returns the functions and the main keywords of a case.
func (c *Case) features() (names []string) {
	for _, match := range feature.FindAllStringSubmatch(strings.ToLower(c.Text), -1) {
		names = append(names, match[1]+match[2])
	}
	if names == nil {
		return []string{"operators"}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Differences lists the failed cases. Each stands under that one of its functions whose cases fail most often.
func (r *Report) Differences() string {
	if r.failures() == 0 {
		return ""
	}
	uses, failures := map[string]float64{}, map[string]float64{}
	for _, o := range r.outcomes {
		for _, name := range o.features() {
			uses[name]++
			failures[name] += float64(min(len(o.places), 1))
		}
	}
	rate := func(name string) float64 { return failures[name] / (uses[name] + 2) }
	groups := map[string][]string{}
	for _, o := range r.outcomes {
		if len(o.places) > 0 {
			name := slices.MaxFunc(o.features(), func(a, b string) int { return cmp.Compare(rate(a), rate(b)) })
			groups[name] = append(groups[name], o.String())
		}
	}
	largestFirst := func(a, b string) int { return cmp.Or(len(groups[b])-len(groups[a]), cmp.Compare(a, b)) }
	var text strings.Builder
	for _, name := range slices.SortedFunc(maps.Keys(groups), largestFirst) {
		fmt.Fprintf(&text, "## %s: %d\n%s", name, len(groups[name]), strings.Join(groups[name], ""))
	}
	return text.String()
}

func (o *outcome) String() string {
	text := fmt.Sprintf("%s (%s, ansi %t, %s)\n  %s\n  want: %s\n", o.where(), o.Dialect, !o.NonANSI, o.Zone,
		strings.ReplaceAll(o.Text, "\n", " "), o.Want.brief(o.Kind))
	for _, got := range slices.Sorted(maps.Keys(o.places)) {
		text += fmt.Sprintf("  %s %s\n", strings.Join(o.places[got], ","), got)
	}
	return text
}
