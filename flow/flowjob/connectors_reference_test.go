package flowjob_test

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
)

const rewriteReference = "go test ./flow/flowjob -run Reference -rewrite"

// rewriting reports whether the flag -rewrite is set.

// The parts of the manual that come from the Specs are up to date.
func TestReference(t *testing.T) {
	for page, want := range referencePages(t, builtin.Connectors()) {
		if rewriting() {
			check(t, os.WriteFile("../../docs/"+page, []byte(want), 0o644))
		} else if readPage(t, page) != want {
			t.Errorf("docs/%s is stale: rewrite it with: %s", page, rewriteReference)
		}
	}
}

// readPage returns a page of the manual, or "" if there is none.
func readPage(t *testing.T, page string) string {
	text, err := os.ReadFile("../../docs/" + page)
	if !os.IsNotExist(err) {
		check(t, err)
	}
	return string(text)
}

// referencePages returns the pages that have generated parts. A connector without a page gets one.
func referencePages(t *testing.T, connectors *spec.Registry) map[string]string {
	pages := map[string]string{}
	put := func(page, part, heading, text string) {
		old := cmp.Or(pages[page], readPage(t, page), "# "+strings.TrimSuffix(strings.TrimPrefix(page, "connectors/"), ".md")+"\n")
		begin := "<!-- Generated from the Specs: " + part + " -->\n"
		text = begin + text + "<!-- End of the generated part -->\n"
		if region := regexp.MustCompile("(?s)" + begin + ".*?-->\n"); region.MatchString(old) {
			pages[page] = region.ReplaceAllLiteralString(old, text)
		} else {
			pages[page] = old + "\n## " + heading + "\n\n" + text
		}
	}
	sources := []string{"Source | Can end | Replayable | Record time | Keys | Deletes | Columnar | Metadata"}
	sinks := []string{"Sink | Exactly once | Needs types | Upserts by | Deletes | Rejects rows at commit"}
	var sourceNames, sinkNames []string
	for _, s := range connectors.Sources() {
		put("connectors/"+s.Name+".md", "source options", "Source", optionTable(s.Offered())+metadataTable(s.Metadata))
		sources = append(sources, row(link(s.Name, ""), s.Bounded, s.Replayable, s.RecordTime, s.Keyed, s.Deletes, s.Columnar, s.Metadata != nil))
		sourceNames = append(sourceNames, link(s.Name, "../connectors/"))
	}
	for _, s := range connectors.Sinks() {
		put("connectors/"+s.Name+".md", "sink options", "Sink", optionTable(s.Offered()))
		upsertsBy := s.KeyOption
		if s.Log {
			upsertsBy = ""
		}
		sinks = append(sinks, row(link(s.Name, ""), s.ExactlyOnce, s.NeedsTypes(nil), code(upsertsBy), s.Deletes, s.Rejects != spec.RejectsNothing))
		sinkNames = append(sinkNames, link(s.Name, "../connectors/"))
	}
	put("connectors/README.md", "abilities", "Abilities", table(sources)+"\n"+table(sinks))
	put("reference/flows.md", "sources", "Sources", sentence("The sources are", sourceNames))
	put("reference/flows.md", "sinks", "Sinks", sentence("The sinks are", sinkNames))
	return pages
}

func code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

func link(name, folder string) string { return fmt.Sprintf("[`%s`](%s%s.md)", name, folder, name) }

func row(cells ...any) string {
	texts := make([]string, len(cells))
	for i, c := range cells {
		if texts[i], _ = c.(string); c == true {
			texts[i] = "yes"
		}
	}
	return strings.Join(texts, " | ")
}

// table takes the header and the rows.
func table(rows []string) string {
	text := ""
	for i, r := range rows {
		text += strings.ReplaceAll(strings.ReplaceAll("| "+r+" |\n", "|  |", "| |"), "|  |", "| |")
		if i == 0 {
			text += strings.Repeat("|---", strings.Count(r, "|")+1) + "|\n"
		}
	}
	return text
}

// sentence lists words in lines of at most 120 characters.
func sentence(begin string, words []string) string {
	text, line := "", begin
	for i, word := range words {
		if word += ","; i == len(words)-1 {
			word = strings.TrimSuffix(word, ",") + "."
		}
		if len(line)+1+len(word) > 120 {
			text, line = text+line+"\n", word
		} else {
			line += " " + word
		}
	}
	return text + line + "\n"
}

func optionTable(options []spec.Option) string {
	if len(options) == 0 {
		return "There are no options.\n"
	}
	return table(slices.Concat([]string{"Option | Type | Default | Meaning"}, optionRows("", options)))
}

func optionRows(prefix string, options []spec.Option) (rows []string) {
	for _, o := range options {
		kind, value := o.Type.String(), code(o.Default)
		if o.Type == spec.Choice {
			kind = code(strings.Join(o.Choices, "`, `"))
		}
		if o.Secret {
			kind += ", secret"
		}
		if o.Required {
			value = "required"
		}
		rows = append(append(rows, row(code(prefix+o.Name), kind, value, o.Doc)), optionRows(prefix+o.Name+".", o.Options)...)
	}
	return rows
}

func metadataTable(all []spec.Metadata) string {
	if len(all) == 0 {
		return ""
	}
	rows := []string{"Metadata | Type | Meaning"}
	for _, m := range all {
		rows = append(rows, row(code(m.Name), code(m.Type.String()), m.Doc))
	}
	return "\n" + table(rows)
}
