package from

import (
	"cmp"
	"fmt"
	"net/url"
	"path"
	"strings"
)

// store returns the URL of a processor's bucket or HDFS, without a path, and the options that follow the path.
func (n *nifi) store(p *processor, w *way) (root, query string) {
	options := url.Values{}
	set := func(name, value string) {
		if value != "" {
			options.Set(name, value)
		}
	}
	if strings.HasSuffix(p.kind, "HDFS") || p.kind == "PutParquet" {
		root = "hdfs://"
		set("conf_dir", p.hadoopFolder())
		set("principal", p.word("Kerberos Principal"))
		set("keytab", p.word("Kerberos Keytab"))
	} else {
		root = "s3://" + p.required(w, "Bucket")
		set("region", cmp.Or(p.word("Region"), "us-west-2"))
		set("endpoint", p.word("Endpoint Override URL"))
		n.note(p.at, "%s: a flow takes its AWS credentials from the environment of its nodes", p.name)
	}
	if len(options) > 0 {
		query = "?" + options.Encode()
	}
	return root, query
}

// hadoopFolder returns the folder of a processor's core-site.xml and hdfs-site.xml.
func (p *processor) hadoopFolder() (folder string) {
	const name = "Hadoop Configuration Resources"
	for _, file := range strings.FieldsFunc(p.word(name), func(c rune) bool { return c == ',' }) {
		file = strings.TrimSpace(file)
		if !strings.HasSuffix(file, "-site.xml") || folder != "" && folder != path.Dir(file) {
			p.fault(name, "a flow reads core-site.xml and hdfs-site.xml from one folder: put them together")
		}
		folder = path.Dir(file)
	}
	return folder
}

// storeFolder returns the URL of a folder.
func (p *processor) storeFolder(root, folder string) string {
	switch {
	case strings.ContainsAny(folder, "?#%*["):
		p.fault("", "the folder %s has a character with a meaning in URLs or patterns", folder)
	case root != "hdfs://":
		return strings.TrimSuffix(root+"/"+folder, "/")
	case strings.HasPrefix(folder, root):
		return folder
	case !path.IsAbs(folder):
		p.fault("Directory", "want an absolute path or an hdfs:// URL")
	}
	return root + folder
}

// objects is a source of the files in S3 or HDFS that p lists and at fetches.
func (n *nifi) objects(p, at *processor, after string, w *way) string {
	root, query := n.store(p, w)
	if at != p {
		at.reached, w.attributes["s3.bucket"] = true, sqlText(strings.TrimPrefix(root, "s3://"))
		if otherRoot, otherQuery := n.store(at, w); otherRoot != root || otherQuery != query {
			at.fault("", "it reads from another place than %s lists", p.name)
		}
		n.note(at.at, "%s keeps its files: unlike NiFi, a flow that reads their records stops when one is overwritten", at.name)
	}
	where, names := "", ""
	if p.kind == "ListS3" {
		prefix := p.word("prefix", "Prefix")
		if prefix != "" && !strings.HasSuffix(prefix, "/") {
			p.fault(p.has("prefix", "Prefix"), "a flow reads a folder: end the prefix with /")
		}
		where = p.storeFolder(root, prefix) + "/"
	} else {
		where = strings.TrimSuffix(p.storeFolder(root, p.need("Directory")), "/") + "/"
		below := p.text("true", "Recurse Subdirectories") == "true"
		if !below {
			where += "*"
		}
		onlyFiles := p.text("", "file-filter-mode", "File Filter Mode") == "filter-mode-files-only" || p.kind == "GetHDFS"
		if filter := p.expression(`[^\.].*`, "File Filter", "File Filter Regex"); filter != `[^\.].*` {
			names = ", names: " + quoted(filter)
			if !onlyFiles {
				p.fault("File Filter", "a flow filters only the names of files: choose the mode Files Only")
			}
		}
	}
	return fmt.Sprintf("files: {path: %s%s, watch: 10s%s%s}", quoted(where+query), names, n.content(p, at, w), after)
}
