package from

import (
	"fmt"
	"strings"
)

var (
	fileSources = strings.Fields("GetFile GetSFTP GetHDFS ListFile ListSFTP ListS3 ListHDFS")
	fileSinks   = []string{"PutFile", "PutSFTP", "PutS3Object", "PutHDFS", queueKind}
)

// fileSource is source for the processors that read files.
func (n *nifi) fileSource(p *processor, w *way) (text string, at *processor) {
	at = p
	switch kind := p.family(); kind {
	case "GetFile", "GetSFTP":
		text = n.files(p, ", after: delete", w, p)
	case "GetHDFS":
		text = n.objects(p, p, ", after: delete", w)
	case "ListFile", "ListSFTP", "ListS3", "ListHDFS":
		next, fetch := p.next("success"), "Fetch"+strings.NewReplacer("List", "", "S3", "S3Object").Replace(kind)
		if len(next) != 1 || next[0].kind != fetch {
			p.fault("", "it wants a %s behind it, and nothing else", fetch)
			p.foreign = true
			return "", p
		}
		at = next[0]
		n.onward(p, w)
		if kind == "ListS3" || kind == "ListHDFS" {
			return n.objects(p, at, "", w), at
		}
		text = n.files(p, n.fetch(p, at), w, at)
	default:
		p.unlike()
	}
	return text, at
}

// fetch translates the processor that fetches the files of a listing, and returns what becomes of a file afterwards.
func (n *nifi) fetch(list, p *processor) (after string) {
	p.reached = true
	switch done := p.text("None", "Completion Strategy"); done {
	case "None":
		n.note(p.at, "%s keeps its files: unlike NiFi, a flow does not read a file again when it is overwritten", p.name)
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
	if p.kind != "FetchSFTP" {
		return after
	}
	for name, listed := range map[string]string{"Hostname": "${sftp.remote.host}", "Port": "${sftp.remote.port}", "Username": "${sftp.listing.user}"} {
		if own := p.text(listed, name); own != listed && own != list.text("22", name) {
			p.fault(name, "it differs from that of %s, and a flow lists and fetches with one account", list.name)
		}
	}
	p.seen("Private Key Path", "Host Key File") // those of the listing log in to the same account
	return after
}

// files reads those of a folder, here or on a server. They stay whole if nothing looks into them.
func (n *nifi) files(p *processor, after string, w *way, at *processor) string {
	filter, folder, login := p.expression(`[^\.].*`, "File Filter", "File Filter Regex"), "", ""
	far := strings.HasSuffix(p.kind, "SFTP")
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
	return fmt.Sprintf("files: {%s, watch: 10s%s%s%s}", which, n.content(p, at, w), after, login)
}

// put is a sink of files, with the options that say where they go.
func (n *nifi) put(p *processor, options string, w *way) string {
	switch {
	case w.whole:
		options += ", as: whole"
		if conflict := strings.ToLower(p.text("", "Conflict Resolution Strategy", "Conflict Resolution")); conflict == "append" {
			p.fault("Conflict Resolution Strategy", "a flow cannot append one file to another")
		} else if conflict == "replace" || conflict == "ignore" {
			n.note(p.at, "%s: a flow does not %s a file whose name is taken: it keeps both, and adds a number to the new one", p.name, conflict)
		}
	case w.text != "":
		w.toLine()
		options += ", format: text"
		if w.bodies {
			options += ", line_breaks: true"
		}
	case w.format == "CSV":
		options += fmt.Sprint(", format: csv, header: ", w.header)
		if w.columns == nil {
			p.fault("", "a flow needs the columns of CSV: give the writer of %s a schema, or add a select step", w.writer.name)
		}
	default:
		w.needJSON(p)
	}
	if w.unsplit != nil && w.unsplit.reads() && w.byLine {
		p.fault("", "NiFi writes the files of %s whole, and this flow reads them as lines: copy them in a flow of their own, or put SplitText before this processor", w.unsplit.name)
	}
	return "files: {" + options + "}"
}
