package flow

import (
	"time"

	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream"
)

// filesSource reads files of a folder.
var filesSource = Source{
	Name: "files", Doc: "records of files: lines of JSON, or CSV, Excel, XML and Parquet; or files as they are", Refuses: true, Plain: func(s *Settings) bool { return s.Text("format") == "text" },
	Once: true, Why: "checkpoints hold the position in each file",
	Settings: append([]Setting{
		{Name: "path", Type: Text, Required: true, Doc: "a file, a folder or a pattern such as data/*.jsonl, or data/**/*.jsonl with the folders below; objects of a store, such as s3://shop/landing/; or files of a server, such as sftp://user@host/in/*.csv"},
		namesSetting, exceptSetting,
		{Name: "watch", Type: Span, Doc: "look for new files and lines this often; without it the flow ends with the files"},
		{Name: "format", Type: Choice, Choices: []string{"json", "text", "csv", "excel", "xml", "parquet"}, Doc: "json by default. text: the field line has each line. Headers, separators and the form of numbers in CSV files and workbooks are found out; fields tells the columns"},
		{Name: "separator", Type: Text, Doc: "what stands between the cells of CSV files"},
		{Name: "decimal", Type: Choice, Choices: []string{".", ","}, Doc: "how CSV files write numbers: . for 1,234.5 and , for 1.234,5"},
		{Name: "dates", Type: Choice, Choices: []string{"day-first", "month-first"}, Doc: "what 03/04/2026 is in CSV files"},
		{Name: "encoding", Type: Text, Doc: "such as windows-1252; UTF-8 by default"},
		{Name: "sheet", Type: Text, Doc: "the sheet of workbooks, where several have cells"},
		{Name: "element", Type: Text, Doc: "the element of XML files that is a record"},
		{Name: "lists", Type: List, Doc: "elements within it that are arrays, also where there is but one"},
		{Name: "after", Type: Choice, Choices: []string{"keep", "delete", "rename", "move"}, Doc: "what becomes of a file when a checkpoint has all of it: rename adds .done to its name. keep by default"},
		{Name: "move_to", Type: Text, Doc: "the folder to move files to"},
		{Name: "suffix", Type: Text, Doc: "what after: rename adds; .done by default. Files whose names end so are passed over"},
		{Name: "exact", Type: Switch, Doc: "keep lines without a sign too, and carriage returns at the end of lines"},
		wholeSetting("give each file as it is, to a sink that does the same; its record has name, size and modified"),
	}, accountSettings...),
	Open: func(s *Settings) stream.Source[[]byte] {
		o := append(s.fileOptions(), files.SFTP(s.account()))
		if !s.csv() {
			return files.Source(s.Text("path"), stream.Raw(), o...)
		}
		if s.Has("separator") && len(s.Text("separator")) == 1 {
			o = append(o, files.Separator(s.Text("separator")[0]))
		}
		if s.Has("decimal") {
			o = append(o, files.Decimal(s.Text("decimal")))
		}
		if s.Has("dates") {
			o = append(o, files.Dates(s.Text("dates")))
		}
		return files.Source(s.Text("path"), stream.CSV[[]byte](), append(o, files.Columns(s.declared()))...)
	},
}

// accountSettings are for paths of SFTP servers.
var accountSettings = []Setting{
	{Name: "password", Type: Text, Secret: true, Doc: "of the user of an SFTP server, or of his key: \"${secret:NAME}\""},
	{Name: "key", Type: Text, Secret: true, Doc: "the private key of that user: a file, or \"${secret:NAME}\""},
	{Name: "host_key", Type: Text, Doc: "the fingerprint of that server's key, such as SHA256:…, as ssh-keygen -l prints it"},
	{Name: "known_hosts", Type: Text, Doc: "the file with the keys of servers; those of ssh by default"},
}

func (s *Settings) account() files.Account {
	return files.Account{Password: s.Text("password"), Key: s.Text("key"), HostKey: s.Text("host_key"), KnownHosts: s.Text("known_hosts")}
}

// fileOptions are those of all formats.
func (s *Settings) fileOptions() (o []files.SourceOption) {
	if s.Has("watch") {
		o = append(o, files.Watch(s.Span("watch", time.Second)))
	}
	if names := s.expression("names"); names != "" {
		o = append(o, files.Named(names))
	}
	if except := s.expression("except"); except != "" {
		o = append(o, files.Except(except))
	}
	if s.Has("encoding") {
		o = append(o, files.Encoding(s.Text("encoding")))
	}
	if s.Has("sheet") {
		o = append(o, files.Sheet(s.Text("sheet")))
	}
	switch s.Text("format") {
	case "xml":
		if !s.Has("element") {
			s.Fault("format", "XML files need element, the name of the element that is a record")
			break
		}
		o = append(o, files.XML(s.Text("element"), s.List("lists")...))
	case "parquet":
		o = append(o, files.Parquet())
	}
	if s.whole() {
		if s.Has("format") {
			s.Fault("as", "a whole file has no format: leave format out")
		}
		o = append(o, files.Whole())
	}
	if s.Has("move_to") != (s.Text("after") == "move") {
		s.Fault("after", "after: move and move_to: FOLDER belong together")
		return o
	}
	if s.Has("suffix") {
		o = append(o, files.DoneSuffix(s.Text("suffix")))
	}
	if s.Switch("exact") {
		o = append(o, files.Exact())
	}
	switch s.Text("after") {
	case "delete":
		o = append(o, files.Delete())
	case "rename":
		o = append(o, files.Rename())
	case "move":
		o = append(o, files.Move(s.Text("move_to")))
	}
	return o
}

func wholeSetting(doc string) Setting {
	return Setting{Name: "as", Type: Choice, Choices: []string{"whole"}, Doc: doc}
}

// whole tells whether a source or a sink has files as they are.
func (s *Settings) whole() bool { return s.Text("as") == "whole" }

// csv tells whether records are lines of cells, which have no other fields than those declared.
func (s *Settings) csv() bool { return s.Text("format") == "csv" || s.Text("format") == "excel" }

// declared returns the schema of the declared fields.
func (s *Settings) declared() string {
	if !s.Has("fields") {
		s.Fault("format", "fields must tell the columns of CSV files and workbooks, such as fields: {sku: string}")
		return ""
	}
	c := *s.c // faults were told before
	fields, _ := c.fields(s.nodes["fields"])
	text, err := (&column.Schema{Fields: fields}).MarshalJSON()
	if err != nil {
		s.Fault("fields", "%v", err)
	}
	return string(text)
}

// filesSink writes files of a folder.
var filesSink = Sink{
	Name: "files", Doc: "new files in a folder, one JSON object per line, exactly once", Refuses: true,
	Once: true, Why: "files appear when their checkpoint is complete",
	Settings: append([]Setting{
		{Name: "path", Type: Text, Required: true, Doc: "the folder, also one of a server, such as sftp://user@host/out"},
		{Name: "format", Type: Choice, Choices: []string{"json", "text"}, Doc: "json by default. text: a line is the first column, as it is"},
		{Name: "line_breaks", Type: Switch, Doc: "with format: text: take texts of several lines too, which are refused otherwise"},
		wholeSetting("get files as they are, under their names, of a source that gives them so"),
	}, accountSettings...),
	Open: func(s *Settings) stream.Sink {
		account := files.SFTP(s.account())
		switch {
		case s.Has("line_breaks") && s.Text("format") != "text":
			s.Fault("line_breaks", "line_breaks belongs to format: text")
		case s.Switch("line_breaks"):
			return files.Sink(s.Text("path"), "raw", account, files.LineBreaks())
		case s.Text("format") == "text":
			return files.Sink(s.Text("path"), "raw", account)
		case !s.whole():
			return files.Sink(s.Text("path"), "json", account)
		}
		o, from := []files.SinkOption{account}, ""
		for i, r := range s.c.read {
			_, host, _, _, _ := files.ServerPath(r.set.Text("path")) // the source tells what is wrong with it
			if !r.set.whole() {
				s.Fault("as", "source %s does not give whole files: add as: whole there, too", r.name)
			} else if i > 0 && host != from {
				s.Fault("as", "whole files come from one place, this machine or one server: give source %s a flow of its own", r.name)
			}
			from = host
		}
		if from != "" {
			o = append(o, files.WholeFrom(s.c.read[0].set.Text("path"), s.c.read[0].set.account()))
		}
		return files.Sink(s.Text("path"), "whole", o...)
	},
}
