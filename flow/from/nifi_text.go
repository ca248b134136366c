package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// wholeText lists NiFi's default patterns, old and new, which match all of a text once.
var wholeText = []string{"(?s)(^.*$)", "(?s:^.*$)"}

var (
	literalParts   = regexp.MustCompile(`\\.|\[[^]]*\]`)
	groupReference = regexp.MustCompile(`\\.|\$\d*`)
)

// searchPattern checks a regular expression for the content. In Java, $ also matches before a last line break. If
// onlyGroups says that the extent of the match does not matter, a $ at the end is translated to do the same.
func (w *way) searchPattern(p *processor, name, text string, onlyGroups bool) *regexp.Regexp {
	if err := expressed(text); err != nil {
		p.fault(name, "%v", err)
		text = ""
	}
	bare := literalParts.ReplaceAllString(text, "x")
	switch end := strings.Index(bare, "$"); {
	case end < 0, !w.bodies, strings.HasPrefix(text, "(?m)"), slices.Contains(wholeText, text):
	case onlyGroups && end == len(bare)-1:
		text = strings.TrimSuffix(text, "$") + `(?:\r?\n)?$`
	default:
		p.fault(name, `in Java, $ also matches before a last line break: write \z for the very end`)
	}
	return regexp.MustCompile(text)
}

// replace translates ReplaceText.
func (n *nifi) replace(p *processor, w *way) {
	const value = "Replacement Value"
	strategy, searchName := p.text("Regex Replace", "Replacement Strategy"), p.has("Regular Expression", "Search Value")
	search, replacement := p.text(wholeText[0], searchName), p.text("$1", value)
	if strategy == "Regex Replace" && search == ".*" { // as NiFi does
		strategy = "Always Replace"
	}
	if strings.Contains(search, "${") {
		p.word(searchName) // refuses it
	}
	whole := strategy == "Regex Replace" && slices.Contains(wholeText, search)
	switch byLine := p.text("Line-by-Line", "Evaluation Mode") == "Line-by-Line"; {
	case strategy == "Literal Replace" && !strings.ContainsAny(search, "\r\n"):
	case !byLine, whole && !w.bodies && w.text != "":
		w.needSingle(p)
	case (w.bodies || w.text == "") && !w.opaque:
		p.fault("Evaluation Mode", "the content may have several lines or none, and a flow replaces it as a whole: choose Entire text if it is one line")
	}
	text := ""
	switch strategy {
	case "Always Replace":
		text = n.textValue(p, value, replacement, w)
	case "Prepend":
		text = concatText(n.textValue(p, value, replacement, w), w.needText(p))
	case "Append":
		text = concatText(w.needText(p), n.textValue(p, value, replacement, w))
	case "Surround":
		text = concatText(n.expression(p, "Text to Prepend", w), w.needText(p), n.expression(p, "Text to Append", w))
	case "Literal Replace":
		text = fmt.Sprintf("replace(%s, %s, %s)", w.needText(p), sqlText(search), n.textValue(p, value, replacement, w))
	case "Regex Replace":
		text = n.replaceMatches(p, w.searchPattern(p, searchName, search, false), replacement, w)
	default:
		p.fault("Replacement Strategy", "%s cannot be translated: write a select step", strategy)
	}
	if fixed, ok := fixedText(text); ok {
		w.bodies = !oneLine(fixed)
	} else if w.text == "" || strings.Contains(text, "\n") || strings.Contains(replacement, "${") || strategy == "Surround" {
		w.bodies = true
	}
	w.setText(text)
}

func oneLine(text string) bool { return text != "" && !strings.ContainsAny(text, "\r\n") }

// replaceMatches returns the expression of the strategy Regex Replace.
func (n *nifi) replaceMatches(p *processor, search *regexp.Regexp, replacement string, w *way) string {
	const name = "Replacement Value"
	if groupInExpression.MatchString(replacement) {
		p.fault(name, "a group within the Expression Language cannot be translated: read it with ExtractText first")
	}
	parts := n.template(p, name, replacement, w)
	plain := slices.Contains(wholeText, search.String())
	var values, escaped []string
	for _, part := range parts {
		values = append(values, part.value)
		if part.evaluated {
			escaped = append(escaped, fmt.Sprintf("regexp_replace(%s, %s, %s)", concatText(part.value), sqlText(`[\\$]`), sqlText(`\\$0`)))
			continue
		}
		text, _ := fixedText(part.value)
		for _, ref := range groupReference.FindAllString(text, -1) {
			plain = false
			if group, err := strconv.Atoi(ref[1:]); ref[0] == '$' && (err != nil || group > search.NumSubexp() && search.String() != "") {
				p.fault(name, `%s names no group of the pattern: write \$ for a dollar sign`, ref)
			}
		}
		escaped = append(escaped, part.value)
	}
	if plain {
		return concatText(values...)
	}
	return fmt.Sprintf("regexp_replace(%s, %s, %s)", w.needText(p), sqlText(search.String()), concatText(escaped...))
}

var groupInExpression = regexp.MustCompile(`\$\{[^}]*\$\d`)

// extract translates ExtractText.
func (n *nifi) extract(p *processor, w *way) map[string]string {
	w.needSingle(p)
	text, flags := w.needText(p), ""
	for _, f := range []field{{"Enable Multiline Mode", "(?m)"}, {"Enable DOTALL Mode", "(?s)"}, {"Enable Case-insensitive Matching", "(?i)"}} {
		if p.text("false", f.name) == "true" {
			flags += f.value
		}
	}
	length, zero := p.count(1024, "Maximum Capture Group Length"), p.text("true", "Include Capture Group 0") == "true"
	var found []string
	for _, name := range p.own() {
		written := flags + p.expression("", name)
		search := w.searchPattern(p, name, written, true)
		arguments := text + ", " + sqlText(search.String())
		matches := "regexp_like(" + arguments + ")"
		set := func(attribute string, group int) {
			w.attributes[attribute] = fmt.Sprintf("if(%s, left(regexp_extract(%s, %d), %d), %s)", matches, arguments, group, length, cmp.Or(w.attributes[attribute], "null"))
		}
		if zero && search.String() == written {
			set(name+".0", 0)
		}
		if search.NumSubexp() > 0 {
			set(name, 1)
		}
		for group := range search.NumSubexp() {
			set(fmt.Sprint(name, ".", group+1), group+1)
		}
		found = append(found, matches)
	}
	return withUnmatched(map[string]string{"matched": cmp.Or(strings.Join(found, " or "), "false")})
}

// routeContent translates RouteOnContent.
func (n *nifi) routeContent(p *processor, w *way) map[string]string {
	w.needSingle(p)
	exactly := p.text("", "Match Requirement") != "content must contain match"
	conditions := map[string]string{}
	for _, name := range p.own() {
		search := p.expression("", name)
		if exactly {
			search = `\A(?:` + search + `)\z`
		} else {
			search = w.searchPattern(p, name, search, true).String()
		}
		conditions[name] = fmt.Sprintf("regexp_like(%s, %s)", w.needText(p), sqlText(search))
	}
	return withUnmatched(conditions)
}

// attributesToJSON translates AttributesToJSON.
func (n *nifi) attributesToJSON(p *processor, w *way) {
	const list = "Attributes List"
	nulls, toContent := p.text("false", "Null Value") == "true", p.text("", "Destination") == "flowfile-content"
	var object []field
	var arguments []string
	seen := map[string]bool{"": true}
	for name := range strings.SplitSeq(p.word(list), ",") {
		name = strings.TrimSpace(name)
		if seen[name] {
			continue
		}
		seen[name] = true
		value, err := w.attribute(name)
		switch {
		case err != nil:
			p.fault(list, "%v", err)
		case w.computed[value]:
			p.fault(list, "%s: %v", name, errComputedText)
		case nulls:
			value = "cast(" + value + " as string)"
		default:
			value = concatText(value)
		}
		object, arguments = append(object, field{name, value}), append(arguments, sqlText(name), value)
	}
	if object == nil {
		p.fault(list, "name the attributes, because a flow lacks those that NiFi sets itself")
	}
	text := "to_json(map(" + strings.Join(arguments, ", ") + "))"
	if !toContent {
		w.attributes["JSONAttributes"] = text
		return
	}
	w.needSingle(p)
	w.setText("") // the text gets no column, because a record reader takes only the members
	w.text, w.object, w.bodies, w.attributes["mime.type"] = text, object, false, jsonType
}

// ignoresContent reports whether a processor replaces the content with a text that does not depend on it.
func (p *processor) ignoresContent() bool {
	if p.kind != "ReplaceText" || p.text("", "Evaluation Mode") != "Entire text" {
		return false
	}
	strategy, search := p.text("Regex Replace", "Replacement Strategy"), p.text(wholeText[0], "Regular Expression", "Search Value")
	return strategy == "Always Replace" || strategy == "Regex Replace" && slices.Contains(wholeText, search) && !strings.Contains(p.text("$1", "Replacement Value"), "$")
}
