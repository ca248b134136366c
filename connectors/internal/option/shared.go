package option

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/stream/spi"
)

// Options that several connectors have.
var (
	// BadRecords is the policy for bad records. In a flow it follows from the error policy.
	BadRecords = spec.Option{Name: spi.BadRecordsOption, Type: spec.Choice, Internal: true, Default: string(spi.BadFail),
		Choices: []string{string(spi.BadFail), string(spi.BadDrop), string(spi.BadRoute)}}

	Connection = spec.Option{Name: spec.ConnectionOption, Default: "default", Doc: "The name of the connection in the cluster's configuration."}
	User       = spec.Option{Name: "user", Doc: "The name of the user."}
	Password   = spec.Option{Name: "password", Secret: true, Doc: "The user's password."}

	// BodyFormat is the format of a source whose records are JSON by default. DeclareBody interprets it.
	BodyFormat = spec.Option{Name: "format", Stored: spec.NotStored, Type: spec.Choice, Choices: []string{"json", "text"}, Default: "json",
		Doc: "`text` puts each record, whatever it is, into the field `line`."}

	// LineFormat and Match belong to a source of lines. DeclareLines interprets them.
	LineFormat = spec.Option{Name: "format", Stored: spec.NotStored, Type: spec.Choice, Choices: []string{"text", "json"}, Default: "text",
		Doc: "`text` puts each record into the field `line`. `json` parses it as an object."}
	Match = spec.Option{Name: "match", Type: spec.Regexp, Doc: "A pattern whose named groups become the fields. Use it instead of `format`."}

	// Names and Except choose among the files that a path finds. Set.Named interprets them.
	Names  = spec.Option{Name: "names", Type: spec.Regexp, Doc: "A pattern that the whole file name must match, such as `'app\\d+\\.log'`."}
	Except = spec.Option{Name: "except", Type: spec.Regexp, Doc: "A pattern for file names to skip, such as `'.*\\.tmp'`."}
)

// Outbox returns the options of a sink that stages its rows in the lake and sends them in batches.
func Outbox(batch int) []spec.Option {
	return []spec.Option{
		{Name: "batch", Type: spec.Integer, Min: 1, Default: strconv.Itoa(batch), Doc: "The number of rows that are sent at once."},
		{Name: "quota", Type: spec.Size, Min: 1 << 20, Default: "1GiB", Doc: "How much data may be staged in the lake before backpressure."},
		BadRecords,
	}
}

// DeclareBody interprets BodyFormat.
func DeclareBody(in *spec.Input) {
	if in.Values.Text(BodyFormat.Name) == "text" {
		in.ReadAsText()
	}
}

// DeclareLines interprets LineFormat and Match.
func DeclareLines(in *spec.Input) {
	in.Pattern = in.Values.Text(Match.Name)
	switch {
	case in.Pattern != "" && in.Values.Has(LineFormat.Name):
		in.Fail(LineFormat.Name, "match makes fields of the text of a line: leave format out")
	case in.Pattern != "" && strings.Join(regexp.MustCompile(in.Pattern).SubexpNames(), "") == "": // Open has checked it
		in.Fail(Match.Name, "match names no part of a line: write (?P<NAME>...)")
	case in.Pattern == "" && in.Values.Text(LineFormat.Name) != "json" && !in.ReadAsText():
		in.Options[Match.Name] = spec.WholeLine // so that the line is cast to its declared type
	}
}

// ReaderSchema is the option of the sources that read Avro.
var ReaderSchema = spec.Option{Name: "reader_schema",
	Doc: "For `avro`: the [schema that records are resolved to](formats.md#avro-schema-changes), with defaults and aliases."}
