package suite

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The groups of the queries in the .feature files of the pysail package.
//
// A query is plain if it is a SELECT, WITH, VALUES or FROM, its scenario expects a table of rows or an error, and no
// earlier step of the scenario or its backgrounds prepares anything. Scenarios with the tag @sail-only are left out,
// because they are not meant for Spark, and some exhaust its memory.
const (
	PlainGroup    = "plain"
	SettingsGroup = "settings" // as PlainGroup, after steps that only set ANSI mode or the time zone
	SchemaGroup   = "schema"   // as either, but the scenario expects only a schema
)

// A step is a Given, When or Then of Gherkin, without that keyword.
type step struct{ text, docString string }

// A scenario has the steps of its backgrounds too.
type scenario struct {
	steps    []step
	examples []*strings.Replacer // one for each row of an outline
}

var (
	tableCell     = regexp.MustCompile(`((?:\\.|[^|\\])*)\|`)
	cellEscapes   = strings.NewReplacer(`\|`, "|", `\\`, `\`, `\n`, "\n")
	queryStart    = regexp.MustCompile(`(?i)^(\s|\(|--.*\n)*(select|with|values|from)\b`)
	expectsAnswer = regexp.MustCompile(`^query (error|result( collected)?( ordered)?$)`)
)

// parseFeature reads the subset of Gherkin that pysail uses.
func parseFeature(text string) (all []*scenario) {
	feature := new(scenario)
	background, current := feature, feature
	var header []string
	var inExamples, inDocString bool
	var margin string
	var tagged []step // The tag @sail-only counts as a first step that prepares something.
	for raw := range strings.Lines(text) {
		line := strings.TrimSpace(raw)
		keyword, rest, _ := strings.Cut(line, " ")
		switch {
		case line == `"""`:
			inDocString, margin = !inDocString, raw[:strings.Index(raw, line)]
		case inDocString:
			current.steps[len(current.steps)-1].docString += strings.TrimPrefix(raw, margin)
		case strings.HasPrefix(line, "@") && strings.Contains(line, "@sail-only"):
			tagged = []step{{text: line}}
		case keyword == "Rule:":
			background, current = &scenario{steps: slices.Concat(tagged, feature.steps)}, new(scenario)
			tagged = nil
		case keyword == "Feature:":
			current = new(scenario) // It takes the lines of a description that look like steps.
			feature.steps, tagged = tagged, nil
		case keyword == "Background:":
			current, inExamples = background, false
		case keyword == "Scenario:" || strings.HasPrefix(line, "Scenario Outline:"):
			current, inExamples = &scenario{steps: slices.Concat(tagged, background.steps)}, false
			all, tagged = append(all, current), nil
		case keyword == "Examples:":
			header, inExamples, tagged = nil, tagged == nil, nil
		case slices.Contains([]string{"Given", "When", "Then", "And", "But"}, keyword):
			current.steps = append(current.steps, step{text: rest})
		case inExamples && strings.HasPrefix(line, "|") && header == nil:
			header = tableRow(line)
		case inExamples && strings.HasPrefix(line, "|"):
			var pairs []string
			for i, value := range tableRow(line) {
				pairs = append(pairs, "<"+header[i]+">", value)
			}
			current.examples = append(current.examples, strings.NewReplacer(pairs...))
		}
	}
	return all
}

func tableRow(line string) (cells []string) {
	for _, match := range tableCell.FindAllStringSubmatch(line[1:], -1) {
		cells = append(cells, cellEscapes.Replace(strings.TrimSpace(match[1])))
	}
	return cells
}

// FeatureCases returns the queries of a .feature file as the text of one logic file for each group. They have no
// answers, because some expectations of those files are not Spark's.
func FeatureCases(text string) map[string]string {
	groups := map[string]string{}
	for _, s := range parseFeature(text) {
		if s.examples == nil {
			s.examples = append(s.examples, strings.NewReplacer())
		}
		for _, example := range s.examples {
			s.addCases(groups, example)
		}
	}
	return groups
}

func (s *scenario) addCases(groups map[string]string, example *strings.Replacer) {
	group, ansi, zone := PlainGroup, "true", "UTC"
	for i, step := range s.steps {
		action, value, _ := strings.Cut(example.Replace(step.text), " = ")
		switch {
		case action == "config spark.sql.ansi.enabled":
			group, ansi = SettingsGroup, value
		case action == "config spark.sql.session.timeZone":
			group, zone = SettingsGroup, value
		case action == "query":
			query := strings.TrimSpace(example.Replace(step.docString))
			if !queryStart.MatchString(query) {
				return
			}
			kind, to := expectation(s.steps[i+1:]), group
			if kind == Schema {
				to = SchemaGroup
			}
			if kind != "" {
				groups[to] += fmt.Sprintf("ansi %s\nzone %s\n%s %s\n", ansi, zone, kind, continued(query))
			}
		case !strings.HasPrefix(action, "query ") || action == "query template":
			return
		}
	}
}

// expectation returns the kind of case that the steps after a query make of it, or "".
func expectation(steps []step) (kind Kind) {
	for _, s := range steps {
		switch {
		case s.text == "query" || s.text == "query template":
			return kind
		case expectsAnswer.MatchString(s.text) && strings.HasSuffix(s.text, " ordered"):
			return Ordered
		case expectsAnswer.MatchString(s.text):
			return Query
		case s.text == "query schema":
			kind = Schema
		}
	}
	return kind
}
