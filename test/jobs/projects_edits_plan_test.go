package jobs

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/weirstream/weir/test/rig"
)

var errNoConsent = errors.New("the plan loses something without asking")

// An editPlan is the output of weir apply -o json. It serves to give consent and to explain a failure. The oracle does
// not see it.
type editPlan struct {
	Steps []struct {
		Action, Kind, Name, Refused string
		Details, Loses, Accept      []string
		Datasets                    []struct{ Name, Way, Why, Carries string }
	}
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

// accepts returns the flags that accept the new exceptions and the losses of the plan.
func (p *editPlan) accepts() (flags []string) {
	for _, s := range p.Steps {
		flags = append(flags, rig.Accepts(s.Refused, nil)...)
		for _, name := range s.Accept {
			flags = append(flags, "--accept="+name)
		}
	}
	return flags
}

func (p *editPlan) String() (text string) {
	for _, s := range p.Steps {
		text += fmt.Sprintf("%s %s %s %q %s\n", s.Action, s.Kind, s.Name, s.Details, s.Refused)
		for _, c := range s.Datasets {
			text += fmt.Sprintf("  %s: %s %s", c.Name, c.Way, c.Carries)
			if c.Way != "keep" {
				text += fmt.Sprintf(" (%s)", c.Why)
			}
			text += "\n"
		}
		text += linesNotIn("  loses: ", s.Loses, nil)
	}
	return text
}
