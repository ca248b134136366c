package from

import (
	"fmt"
	"slices"
	"strings"
)

// This file translates the processors that split, merge and compress content without parsing it.

func (p *processor) repeatsHeader() bool { return p.text("0", "Header Line Count") != "0" }

// splitText translates SplitText.
func (n *nifi) splitText(p *processor, w *way) {
	w.dropFile(p)
	w.needJSON(p)
	readsCSV := func(x *processor) bool { return x.readerKind() == "CSVReader" }
	switch header := p.repeatsHeader(); {
	case w.opaque:
	case header && (p.word("Header Line Count") != "1" || !w.unread || !p.allReaders(readsCSV)), w.lineSplit != nil && w.lineSplit.repeatsHeader() != header:
		p.fault("Header Line Count", "a flow repeats no header: want 0, or 1 between files and a CSVReader")
	case w.text != "" && (w.bodies || !w.byLine):
		w.splitMatches(p, `[^\r\n]+`)
	case w.array || !w.byLine && w.writer == nil:
		p.fault("", "it splits the text of records that the flow has already parsed: use SplitRecord or SplitJson")
	}
	w.files, w.lineSplit = false, p
	w.splitInto(p, p.count(1, "Line Split Count"))
}

// splitInto records that each FlowFile has at most so many rows.
func (w *way) splitInto(p *processor, rows int) {
	w.unsplit, w.grouped = nil, nil
	if rows > 1 {
		w.unsplit, w.grouped = p, p
	}
}

// splitMatches makes a row of each match in the text.
func (w *way) splitMatches(p *processor, pattern string) {
	w.splitArray(p, fmt.Sprintf("to_json(regexp_extract_all(%s, %s, 0))", w.text, sqlText(pattern)), "", "$")
	w.bodies = false
}

// merge translates MergeContent and MergeRecord.
func (n *nifi) merge(p *processor, w *way) {
	n.note(p.at, "%s is left out: sinks write the rows of a checkpoint together", p.name)
	for _, name := range []string{"Demarcator File", "Demarcator"} {
		if between := p.text("", name); between != "" && between != "\n" {
			p.fault(name, "only a line break can be translated: a flow writes one record per line")
		}
	}
	if p.kind == "MergeRecord" {
		n.records(p, w)
	} else if format := p.text("Binary Concatenation", "Merge Format"); format != "Binary Concatenation" && (format != "Avro" || w.format != "Avro") {
		p.fault("Merge Format", "only Binary Concatenation can be translated, or Avro for Avro records")
	}
	correlated := p.text("", "Correlation Attribute Name", "correlation-attribute-name")
	for name, value := range w.attributes {
		if _, fixed := fixedText(value); !fixed && name != correlated {
			w.lose(name, fmt.Errorf("%s keeps it only if all merged FlowFiles agree, so make it the correlation attribute", p.name))
		}
	}
	w.unsplit, w.grouped = p, p
}

func (p *processor) compresses() bool {
	return p.kind == "CompressContent" && p.text("compress", "Mode") == "compress"
}

// compress translates CompressContent, whose work the source or the sinks do.
func (n *nifi) compress(p *processor, w *way) {
	const name = "Compression Format"
	format, renames := p.text("", name), p.text("false", "Update Filename") == "true"
	if !p.compresses() {
		n.decompress(p, format, renames, w)
		return
	}
	extension := map[string]string{"gzip": ".gz", "zstd": ".zst"}[format]
	if extension == "" {
		p.fault(name, "a flow compresses only with gzip or zstd")
	}
	if w.format == "Avro" || w.format == "Parquet" || slices.ContainsFunc(p.consumers(), func(x *processor) bool { return !x.copies() && !x.keepsContent() }) {
		p.fault("", "a flow compresses text only as it writes files: put this processor before one such as PutFile")
	}
	w.compression, w.attributes["mime.type"] = format, sqlText("application/"+format)
	if old, err := w.attribute("filename"); err == nil && renames {
		w.attributes["filename"] = concatText(old, sqlText(extension))
	}
}

func (n *nifi) decompress(p *processor, format string, renames bool, w *way) {
	if !slices.Contains([]string{"gzip", "zstd", "bzip2"}, format) {
		p.fault("Compression Format", "a flow decompresses only gzip, zstd and bzip2: name one of them")
	}
	changes := func(x *processor) bool { return x != p && !x.keepsContent() }
	if !strings.HasPrefix(w.source, "files:") || w.forked || slices.ContainsFunc(w.passed[2:], changes) {
		p.fault("", "a flow decompresses only as it reads files: put this processor after the source, before any fork")
	}
	n.note(p.at, "%s: the source detects compression, so it also reads files that are not compressed", p.name)
	if renames {
		w.lose("filename", fmt.Errorf("%s changes it, so turn Update Filename off", p.name))
	}
}
