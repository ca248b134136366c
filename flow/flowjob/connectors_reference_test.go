package flowjob_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow"
)

const rewriteReference = "go test ./flow/flowjob -run Reference -rewrite"

// The page of options agrees with the Specs and the steps.
func TestReference(t *testing.T) {
	const page = "docs/connectors/options.md"
	want := optionsPage(builtin.Connectors()) + stepSections()
	if rewriting() {
		check(t, os.WriteFile("../../"+page, []byte(want), 0o644))
	}
	got, err := os.ReadFile("../../" + page)
	check(t, err)
	if string(got) != want {
		t.Errorf("%s is stale: rewrite it with: %s", page, rewriteReference)
	}
}

const optionsIntroduction = `# Options of connectors and steps

<!-- Generated from the connectors' Specs by TestReference in flow/flowjob. Do not edit. -->

These are the options of all [connectors](README.md). In a flow, a name with a dot is a nested option, and every source
also takes [fields and event-time options](../reference/flows.md#sources). An option that is marked as secret accepts a
[reference to a secret](../reference/flows.md#parameters-and-secrets). In sizes, MB and GB are powers of 1,000, and MiB
and GiB are powers of 1,024.

A source that can end supports bounded runs, and a replayable one reads data that the other system keeps. A columnar
source hands over columns without converting them to JSON.

`

// pageOf returns the written page that describes a connector.
func pageOf(connector string) string {
	switch connector {
	case "kafka", "delta", "files", "http":
		return connector + ".md"
	case "postgres", "mysql":
		return "databases.md"
	case "webhook":
		return "http.md"
	case "kafka_archive":
		return "kafka.md"
	case "tail", "syslog", "lines", "exec", "flume", "flume_kafka":
		return "logs.md"
	}
	return "README.md"
}

// optionsPage returns the abilities of all connectors, and then a section for each source and sink.
func optionsPage(connectors *spec.Registry) string {
	sources := []string{"Source | Can end | Replayable | Record time | Keys | Deletes | Columnar | Metadata"}
	sinks := []string{"Sink | Exactly once | Needs types | Upserts by | Deletes | Rejects rows at commit"}
	sections := ""
	for _, s := range connectors.Sources() {
		sections += optionsSection(s.Name, "source", optionTable(s.Offered())+metadataTable(s.Metadata))
		sources = append(sources, row(link(s.Name, "source"),
			s.Bounded, s.Replayable, s.RecordTime, s.Keyed, s.Deletes, s.Columnar, s.Metadata != nil))
	}
	for _, s := range connectors.Sinks() {
		sections += optionsSection(s.Name, "sink", optionTable(s.Offered()))
		upsertsBy := s.KeyOption
		if s.Log {
			upsertsBy = ""
		}
		sinks = append(sinks, row(link(s.Name, "sink"),
			s.ExactlyOnce, s.NeedsTypes(nil), code(upsertsBy), s.Deletes, s.Rejects != spec.RejectsNothing))
	}
	return optionsIntroduction + table(sources) + "\n" + table(sinks) + sections
}

// optionsSection puts a heading above tables. In a Spec, a link without a file means the connector's written page.
func optionsSection(name, role, tables string) string {
	page := pageOf(name)
	tables = strings.ReplaceAll(tables, "](#", "]("+page+"#")
	return fmt.Sprintf("\n## %s %s\n\nSee its [behaviour and limits](%s).\n\n%s", name, role, page, tables)
}

// stepSections returns a section for each step of flows that has options.
func stepSections() (sections string) {
	for _, s := range flow.Steps() {
		if len(s.Settings) > 0 {
			sections += fmt.Sprintf("\n## %s step\n\nSee its [behaviour](../reference/flows.md#%[1]s).\n\n%s", s.Name, optionTable(s.Settings))
		}
	}
	return sections
}

func code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

func link(name, role string) string { return fmt.Sprintf("[`%s`](#%s-%s)", name, name, role) }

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
