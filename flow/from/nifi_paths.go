package from

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// This file translates the attributes that say where a file came from, and the properties that say where it goes.

// fileColumn holds the path of the file that a record is from.
const fileColumn = "_file"

var fileAttribute = regexp.MustCompile(`\$\{[\s'"]*(filename|path|absolute\.path)[\s'"]*[:}]`)

func (p *processor) readsFileAttribute() bool {
	for name, value := range p.props {
		text, _ := p.scope.expand(value.Value)
		if name != "filename" && name != "Object Key" && !p.logs() && fileAttribute.MatchString(text) {
			return true
		}
	}
	return false
}

// carriesFile reports whether the translation of a processor keeps fileColumn apart from the fields of a record.
func (p *processor) carriesFile() bool {
	return p.keepsContent() || p.kind == "ConvertRecord" || p.kind == "UpdateRecord" || p.kind == "CompressContent"
}

// fileAttributes sets those of the files that p finds in a folder and at reads. It returns the option that they need.
func (w *way) fileAttributes(p, at *processor, folder string) (option string) {
	file := "cast(path as string)"
	if !w.whole {
		leaks := func(x *processor) bool { return !x.hasReader() && !x.copies() && x.kind != "SplitText" }
		if !slices.ContainsFunc(at.consumers(), (*processor).readsFileAttribute) || w.text == "" && slices.ContainsFunc(at.firstAfter((*processor).carriesFile), leaks) {
			return ""
		}
		file, option, w.hasFile, w.widened = fileColumn, ", metadata: {"+fileColumn+": file}", w.text == "", true
		w.attributes["filename"] = "split_part(" + file + ", '/', -1)"
	}
	if p.protocol() == "" && path.IsAbs(folder) {
		parent, top := "regexp_extract("+file+", '(?s).*/', 0)", map[string]string{"GetFile": "/", "ListFile": "./"}[p.kind]
		start := utf8.RuneCountInString(strings.TrimSuffix(path.Clean(folder), "/")) + 2
		w.attributes["absolute.path"] = parent
		w.attributes["path"] = fmt.Sprintf("coalesce(nullif(substring(%s, %d), ''), '%s')", parent, start, top)
	}
	return option
}

// dropFile removes fileColumn from rows that are the content.
func (w *way) dropFile(p *processor) {
	if columns, unread := w.columns, w.unread; w.hasFile {
		w.hasFile = false
		w.reshape(p, "drop: ["+fileColumn+"]")
		w.columns, w.unread = columns, unread
	}
}

var (
	formattedNow   = regexp.MustCompile(`\$\{now\(\):format\(['"]((?:yyyy|MM|dd|HH|mm|[-/_.])+)['"]\)\}`)
	timeEscapes    = strings.NewReplacer("yyyy", "%Y", "MM", "%m", "dd", "%d", "HH", "%H", "mm", "%M")
	bareAttribute  = regexp.MustCompile(`\$\{[\w.-]+\}`)
	windowsDrive   = regexp.MustCompile(`^[A-Za-z]:\\`)
	leadingLiteral = regexp.MustCompile(`^(?:concat_ws\('', )*('(?s:[^'\\]|\\.)*')\)*, `)
)

// setting returns the property with which the last UpdateAttribute has certainly set an attribute, or "".
func (w *way) setting(name string) string {
	for _, x := range slices.Backward(w.passed) {
		switch {
		case w.opaque, strings.Contains(x.rules, name), x.props["Delete Attributes Expression"] != nil:
			return ""
		case x.props[name] == nil:
		case x.kind == "UpdateAttribute":
			return x.text("", name)
		default:
			return ""
		}
	}
	return ""
}

// onlyDated reports whether the current time is all that varies in a text, and in a form that time escapes have.
func onlyDated(text string) bool {
	return formattedNow.MatchString(text) && !strings.Contains(text, "MMM") && !strings.ContainsAny(formattedNow.ReplaceAllString(text, ""), "%{}")
}

// directory splits a directory into its fixed start, and the options for the rest.
func (n *nifi) directory(p *processor, name, text string, w *way) (root, options string) {
	inlined := bareAttribute.ReplaceAllStringFunc(text, func(reference string) string {
		attribute := reference[2 : len(reference)-1]
		if value, ok := fixedText(w.attributes[attribute]); ok {
			return value
		}
		return cmp.Or(w.setting(attribute), reference)
	})
	if onlyDated(inlined) {
		n.note(p.spotOf(name), "%s: the time in the directory is that of writing, in UTC: set time_zone in the sink if NiFi ran in another zone", p.name)
		return datedFolder(inlined)
	}
	value := n.textValue(p, name, text, w)
	if fixed, ok := fixedText(value); ok {
		return strings.TrimSpace(fixed), ""
	}
	if isVolatile(value) {
		w.needSingle(p)
	}
	root = fixedStart(value)
	if windowsDrive.MatchString(root) {
		root, value = strings.ReplaceAll(root, `\`, "/"), "replace("+value+`, '\\', '/')`
	}
	root, _ = path.Split(root)
	if strings.Trim(root, "/") == "" && p.kind != "PutS3Object" {
		p.fault(name, "%s: a sink writes below one fixed directory, so begin with that, as in /data/${kind}", text)
	}
	return root, w.pathColumn("folder", fmt.Sprintf("substring(%s, %d)", value, utf8.RuneCountInString(root)+1))
}

// fixedStart returns the text with which every value of a concatenation begins.
func fixedStart(expression string) string {
	var start strings.Builder
	for m := leadingLiteral.FindStringSubmatch(expression); m != nil; m = leadingLiteral.FindStringSubmatch(expression) {
		text, _ := fixedText(m[1])
		start.WriteString(text)
		expression = expression[len(m[0]):]
	}
	return start.String()
}

func datedFolder(text string) (root, options string) {
	if windowsDrive.MatchString(text) {
		text = strings.ReplaceAll(text, `\`, "/")
	}
	text = formattedNow.ReplaceAllStringFunc(text, func(now string) string {
		return timeEscapes.Replace(formattedNow.FindStringSubmatch(now)[1])
	})
	root, _, _ = strings.Cut(text, "%")
	root, _ = path.Split(root)
	return root, ", folder: " + quoted(text[len(root):]) + ", time: clock"
}

// pathColumn returns the option folder_column or name_column. put adds the column.
func (w *way) pathColumn(purpose, value string) string {
	name := w.newColumn(purpose)
	w.paths = append(slices.Clip(w.paths), field{name, value})
	return ", " + purpose + "_column: " + name
}

// destination returns the options that say where a processor writes files.
func (n *nifi) destination(p *processor, w *way) string {
	name := p.has("Directory", "Remote Path", "Object Key")
	text := strings.TrimSpace(p.text("", name))
	if p.kind == "PutS3Object" {
		var ok bool
		text, ok = strings.CutSuffix(cmp.Or(text, "${filename}"), "${filename}")
		if !ok || text != "" && !strings.HasSuffix(text, "/") || strings.Contains(w.setting("filename"), "/") && !w.whole {
			p.fault(name, "a flow names its own files: want a folder followed by ${filename}")
		}
	} else if text == "" && p.protocol() == "" {
		p.fault(name, "it is missing")
	}
	if p.kind == "PutParquet" {
		n.readRecords(p, w)
		w.format, w.writer = "Parquet", p
	}
	w.needFreshNames(p)
	folder, options := n.directory(p, name, text, w)
	switch {
	case p.kind == "PutFile":
		return "path: " + quoted(folder) + options + p.permissions(w)
	case p.protocol() != "":
		where, login := n.server(p, folder)
		return "path: " + quoted(where) + login + options
	}
	root, query := n.store(p, w)
	return "path: " + quoted(p.storeFolder(root, folder)+query) + options
}

var freshName = regexp.MustCompile(`\$\{(uuid\}|UUID\(\)|nextInt\(\))`)

// needFreshNames refuses to collect the records of files that are read repeatedly, where NiFi keeps one copy.
func (w *way) needFreshNames(p *processor) {
	if w.repeats && !freshName.MatchString(w.setting("filename")) {
		p.fault("", "%s reads its files at every run, and NiFi keeps one output for each name where a flow would add one each time: use ListFile and FetchFile", w.passed[0].name)
	}
}

var fileMode = regexp.MustCompile(`^(?:(?:[r-][w-][x-]){3}|0?[0-7]{3})$`)

func (p *processor) permissions(w *way) string {
	text, mode := p.fixed(w, "", "Permissions"), 0
	switch {
	case text == "":
		return ""
	case !fileMode.MatchString(text):
		p.fault("Permissions", "want a mode such as rw-r----- or 640")
	case len(text) == len("rwxrwxrwx"):
		for _, c := range text {
			mode <<= 1
			if c != '-' {
				mode++
			}
		}
		text = fmt.Sprintf("%03o", mode)
	}
	p.n.note(p.spotOf("Permissions"), "%s: the permissions apply to files, and not to the directories that the flow creates", p.name)
	return fmt.Sprintf(", permissions: %q", text)
}
