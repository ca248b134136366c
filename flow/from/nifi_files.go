package from

import (
	"fmt"
	"slices"
	"strings"
)

var (
	fileSources = strings.Fields("GetFile GetSFTP GetFTP ListFTP GetHDFS ListFile ListSFTP ListS3 ListHDFS")
	fileSinks   = []string{"PutFile", "PutSFTP", "PutFTP", "PutParquet", "PutS3Object", "PutHDFS", queueKind}
)

// fileSource is source for the processors that read files.
func (n *nifi) fileSource(p *processor, w *way) (text string, at *processor) {
	at = p
	switch kind := p.family(); kind {
	case "GetFile", "GetSFTP", "GetFTP":
		w.repeats = p.text("false", "Keep Source File") == "true" || p.text("true", "Delete Original") == "false"
		text = n.files(p, ", after: delete", w, p)
	case "GetHDFS":
		text = n.objects(p, p, ", after: delete", w)
	case "ListFile", "ListSFTP", "ListFTP", "ListS3", "ListHDFS":
		at = n.fetcher(p, w)
		if at == nil {
			p.foreign = true
			return "", p
		}
		if kind == "ListS3" || kind == "ListHDFS" {
			return n.objects(p, at, "", w), at
		}
		text = n.files(p, n.fetch(p, at), w, at)
	default:
		p.unlike()
	}
	return text, at
}

// fetcher returns the processor that fetches all files of a listing, or nil.
func (n *nifi) fetcher(list *processor, w *way) *processor {
	fetch := "Fetch" + strings.NewReplacer("List", "", "S3", "S3Object").Replace(list.kind)
	wanted := []string{fetch}
	if list.kind == "ListS3" { // a listing as records must be turned into FlowFiles again
		s := list.service([]string{"JsonRecordSetWriter"}, writerProperties...)
		if list.text("", writerProperties...) != "" {
			wanted = []string{"SplitJson", "EvaluateJsonPath", fetch}
			if s == nil || n.schema(s, w, "inherit-record-schema") != nil || s.text("output-array", "output-grouping", "Output Grouping") != "output-array" {
				list.fault(list.has(writerProperties...), "want none, or a JsonRecordSetWriter with its defaults")
			}
		}
	}
	chain := []*processor{list}
	for at := list; len(wanted) > 0; chain = append(chain, at) {
		next := slices.DeleteFunc(at.successors(), (*processor).onlyLogs)
		if len(next) != 1 || slices.Contains(chain, next[0]) || !next[0].logs() && (next[0].kind != wanted[0] || !next[0].keepsListing()) {
			list.fault("", "a flow lists and fetches in one source: connect it to one %s, with only loggers beside or between", fetch)
			return nil
		}
		at = next[0]
		if !at.logs() {
			wanted = wanted[1:]
		}
	}
	for i, x := range chain[:len(chain)-1] {
		x.reached = true
		n.onward(x, w)
		n.omit(x, "success", slices.DeleteFunc(x.successors(), func(to *processor) bool { return to == chain[i+1] }))
		if i > 0 {
			n.note(x.at, "%s only passes on the listing of %s, and is left out", x.name, list.name)
		}
	}
	return chain[len(chain)-1]
}

// keepsListing reports whether a processor passes on every entry of a listing under its own name.
func (p *processor) keepsListing() bool {
	switch p.kind {
	case "SplitJson":
		return slices.Contains([]string{"$", "$.*", "$[*]", "$.[*]"}, p.word("JsonPath Expression"))
	case "EvaluateJsonPath":
		return p.setsAttributes() && p.props["filename"] != nil && p.props["filename"].Value == "$.key" && p.props["s3.bucket"] == nil
	}
	return true
}

// fetch translates the processor that fetches the files of a listing, and returns what becomes of a file afterwards.
func (n *nifi) fetch(list, p *processor) (after string) {
	p.reached = true
	switch done := p.text("None", "Completion Strategy"); done {
	case "None":
		n.note(p.at, "%s keeps its files: unlike NiFi, a flow that reads their records stops when one is overwritten", p.name)
	case "Delete File":
		after = ", after: delete"
	case "Move File":
		after = ", after: move, move_to: " + quoted(p.need("Move Destination Directory"))
	default:
		p.fault("Completion Strategy", "%s is not to be had", done)
	}
	if list.text("", "listing-strategy", "Listing Strategy") == "none" && after == "" {
		list.fault(list.has("listing-strategy", "Listing Strategy"), "without tracking NiFi reads the same files again and again, and a flow reads each once")
	}
	if p.protocol() == "" {
		return after
	}
	for name, listed := range map[string]string{"Hostname": "remote.host", "Port": "remote.port", "Username": "listing.user"} {
		listed = "${" + p.protocol() + "." + listed + "}"
		if own := p.text(listed, name); own != listed && own != list.text(defaultPorts[p.protocol()], name) {
			p.fault(name, "it differs from that of %s, and a flow lists and fetches with one account", list.name)
		}
	}
	p.seen("Private Key Path", "Host Key File") // those of the listing log in to the same account
	return after
}

// files reads those of a folder, here or on a server. They stay whole if nothing looks into them.
func (n *nifi) files(p *processor, after string, w *way, at *processor) string {
	filter, folder, login := p.expression(`[^\.].*`, "File Filter", "File Filter Regex"), "", ""
	far := p.protocol() != ""
	if far {
		folder, login = n.server(p, p.word("Remote Path"))
	} else {
		folder = p.need("Input Directory")
	}
	if filter == `[^\.].*` { // no hidden ones
		filter = ".*"
	}
	below := p.text(map[bool]string{true: "false", false: "true"}[far], "Recurse Subdirectories", "Search Recursively") == "true"
	which, err := some(folder, filter, below)
	if err != nil {
		p.fault(p.has("File Filter", "File Filter Regex"), "%v", err)
	}
	if only := p.text("", "Path Filter", "Path Filter Regex"); below && only != "" {
		p.fault(p.has("Path Filter", "Path Filter Regex"), "%s: all folders below are read, or none", only)
	}
	n.noteRivals(p)
	n.note(p.at, "%s: unlike NiFi, a flow does not read files and folders whose names begin with an underscore", p.name)
	content, when := n.content(p, at, w), "watch: 10s"
	if w.repeats && w.whole {
		p.fault(p.has("Keep Source File", "Delete Original"), "NiFi copies the files again at every run, and a flow copies a whole file once: list and fetch them instead")
		after = ""
	} else if w.repeats {
		when, after = "repeat: "+n.listingInterval(p), ""
		n.note(p.at, "%s keeps its files and reads them again at every run, and so does the flow: replace repeat by watch to read each once", p.name)
	}
	return fmt.Sprintf("files: {%s, %s%s%s%s}", which, when, content+w.fileAttributes(p, at, folder), after, login)
}

// noteRivals warns of another GetFile that takes the same files.
func (n *nifi) noteRivals(p *processor) {
	rival := slices.IndexFunc(n.all, func(x *processor) bool {
		same := func(name string) bool {
			a, b := p.props[name], x.props[name]
			return a == b || a != nil && b != nil && a.Value == b.Value
		}
		return p.kind == "GetFile" && x.kind == p.kind && x != p && !x.off && same("Input Directory") && same("File Filter")
	})
	if rival >= 0 {
		n.strange(p.at, "%s competes with %s for the same files, and so do their flows, of which one or both may read a file: give each its own pattern", p.name, n.all[rival].name)
	}
}

// listingInterval returns the longer of a processor's schedule and its polling interval.
func (n *nifi) listingInterval(p *processor) string {
	text := p.text("0 sec", "Polling Interval")
	if p.protocol() != "" {
		text = p.text("60 sec", "Polling Interval")
	}
	every, _ := parsePeriod(p.every)
	if polling, _ := parsePeriod(text); polling > every && !p.cron {
		p.every = text
	}
	return n.span(p)
}

// put is a sink of files, with the options that say where they go.
func (n *nifi) put(p *processor, options string, w *way) string {
	if name, err := w.attribute("filename"); w.whole && err != nil {
		p.fault("", "%v", err)
	} else if w.whole && (w.attributes["filename"] != "" || w.compression != "") {
		options += w.pathColumn("name", "cast("+name+" as string)")
	}
	if w.paths != nil && w.text == "" {
		w.add("set: " + fieldMap(w.paths))
	}
	w.dropFile(p)
	if w.compression != "" {
		options += ", compression: " + w.compression
	}
	switch {
	case w.whole:
		options += ", as: whole"
		if conflict := strings.ToLower(p.text("", "Conflict Resolution Strategy", "Conflict Resolution")); conflict == "append" {
			p.fault("Conflict Resolution Strategy", "a flow cannot append one file to another")
		} else if conflict == "replace" || conflict == "ignore" {
			n.note(p.at, "%s: a flow does not %s a file whose name is taken: it keeps both, and adds a number to the new one", p.name, conflict)
		}
	case w.text != "":
		w.toLine(w.paths...)
		options += ", format: text"
		if w.bodies {
			options += ", line_breaks: true"
		}
	case w.format == "CSV":
		options += w.csvOptions(p)
	case w.format == "Avro", w.format == "Parquet":
		w.needColumns(p)
		options += ", format: " + strings.ToLower(w.format)
	default:
		w.needJSON(p)
	}
	if w.unsplit != nil && w.unsplit.reads() && w.byLine {
		p.fault("", "NiFi writes the files of %s whole, and this flow reads them as lines: copy them in a flow of their own, or put SplitText before this processor", w.unsplit.name)
	}
	return "files: {" + options + "}"
}

func (w *way) needColumns(p *processor) {
	if w.columns == nil {
		p.fault("", "a flow needs the columns of %s: give %s a schema, or add a select step", w.format, w.writer.name)
	}
}
