package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	nififunctions "github.com/weirstream/weir/flow/nifi"
	"github.com/weirstream/weir/flow/nifi/el"
	"github.com/weirstream/weir/internal/regex"
)

// wholeText lists NiFi's default patterns, old and new, which match all of a text once.
var wholeText = []string{"(?s)(^.*$)", "(?s:^.*$)"}

const (
	entireText          = "Entire text"
	replacementProperty = "Replacement Value"
)

var groupReference = regexp.MustCompile(`\$\d`)

// javaGroups checks the regular expression of a property, and returns the names of its groups.
func (p *processor) javaGroups(name, pattern string) []string {
	if strings.Contains(pattern, "${") {
		p.word(name) // refuses it
		return nil
	}
	r, err := regex.CompileJava(pattern)
	if err != nil {
		p.fault(name, "%v", err)
		return nil
	}
	return r.Groups()
}

// replace translates ReplaceText.
func (n *nifi) replace(p *processor, w *way) {
	const lines = "Line-by-Line Evaluation Mode"
	strategy, searchName := p.text("Regex Replace", "Replacement Strategy"), p.has("Regular Expression", "Search Value")
	search, replacement, scope := p.text(wholeText[0], searchName), p.text("$1", replacementProperty), p.text("All", lines)
	if p.text("", "Evaluation Mode") == entireText {
		scope = entireText
	}
	if !slices.Contains(nififunctions.Scopes, scope) {
		p.fault(lines, "%s is not a mode", scope)
	}
	fixedWhole := slices.Contains(wholeText, search) && scope == entireText && !strings.ContainsAny(replacement, `$\`)
	if strategy == "Regex Replace" && (search == ".*" || fixedWhole) {
		strategy = "Always Replace"
	}
	// A FlowFile of several rows can be changed row by row, unless a line break or the position of a line matters.
	switch {
	case strategy == "Literal Replace" && (scope == "All" || scope == entireText) && !strings.ContainsAny(search, "\r\n"):
	case scope != "All", strategy == "Regex Replace" && mayMatchBreak(search):
		w.needSingle(p)
	}
	var text string
	if strategy == "Regex Replace" {
		p.javaGroups(searchName, search)
		text = n.replaceMatches(p, scope, search, replacement, w)
	} else {
		text = n.replaceParts(p, scope, strategy, searchName, w)
	}
	if fixed, ok := fixedText(text); ok {
		w.bodies = !oneLine(fixed)
	} else if w.text == "" || strings.ContainsAny(text, "\r\n") || strings.Contains(replacement, "${") || strategy == "Surround" {
		w.bodies = true
	}
	w.replaceContent(p, text)
}

// breakSyntax matches the parts of a pattern that can match or notice a line break.
var breakSyntax = regexp.MustCompile(`[\r\n]|\\[sWDRvnrzpPxuHc0]|\\t-|\[\^|\(\?[a-z]*s`)

// mayMatchBreak reports whether a pattern may match the line break at the end of a line, or the empty text after it.
func mayMatchBreak(pattern string) bool {
	r, err := regex.CompileJava(pattern)
	if err != nil || breakSyntax.MatchString(pattern) {
		return true
	}
	all, err := r.Matches("\n", -1)
	return err != nil || all != nil && all[len(all)-1][1] > 0
}

// replaceContent is setText for an expression that may be volatile.
func (w *way) replaceContent(p *processor, text string) {
	w.text = text
	once, err := w.evaluateOnce(p, "text", text)
	if err != nil {
		p.fault("", "%v", err)
	}
	w.setText(cmp.Or(once, text))
}

func oneLine(text string) bool { return text != "" && !strings.ContainsAny(text, "\r\n") }

// replaceParts returns the expression of the strategies without a regular expression.
func (n *nifi) replaceParts(p *processor, scope, strategy, searchName string, w *way) string {
	value := func() string { return n.textValue(p, replacementProperty, p.text("$1", replacementProperty), w) }
	first, second := "''", "''"
	switch strategy {
	case "Always Replace":
		first = value()
	case "Prepend":
		strategy, first = "Surround", value()
	case "Append":
		strategy, second = "Surround", value()
	case "Surround":
		first, second = n.expression(p, "Text to Prepend", w), n.expression(p, "Text to Append", w)
	case "Literal Replace":
		first, second = n.textValue(p, searchName, p.text(wholeText[0], searchName), w), value()
	default:
		p.fault("Replacement Strategy", "%s cannot be translated: write a select step", strategy)
	}
	whole := scope == entireText || scope == "All" && w.text != "" && !w.bodies
	switch search, _ := fixedText(first); {
	case strategy == "Always Replace" && whole:
		return first
	case strategy == "Surround" && whole:
		return concatText(first, w.needText(p), second)
	case strategy == "Literal Replace" && (whole || scope == "All") && oneLine(search):
		return sqlCall("replace", w.needText(p), first, second)
	}
	return sqlCall("nifi_replace_lines", w.needText(p), sqlText(scope), sqlText(strategy), first, second)
}

// replaceMatches returns the expression of the strategy Regex Replace.
func (n *nifi) replaceMatches(p *processor, scope, search, replacement string, w *way) string {
	content := "''"
	if scope != entireText || !slices.Contains(wholeText, search) || groupReference.MatchString(replacement) {
		content = w.needText(p)
	}
	template, invalid := el.Parse(replacement)
	x := language{way: w, of: p}
	call, err := x.call("nifi_replace", template, content, sqlText(scope), sqlText(search), sqlText(replacement))
	if err = cmp.Or(invalid, err); err != nil {
		p.fault(replacementProperty, "%v", err)
	}
	w.keeps = true // a replacement can be invalid, and a search can take too long
	return call
}

// enabled reports whether a property that is false by default is true.
func (p *processor) enabled(names ...string) bool { return p.text("false", names...) == "true" }

// extract translates ExtractText.
func (n *nifi) extract(p *processor, w *way) map[string]string {
	w.needSingle(p)
	flags := ""
	for _, f := range []field{{"Multiline Mode", "m"}, {"DOTALL Mode", "s"}, {"Case-insensitive Matching", "i"}, {"Unicode-aware Case Folding", "u"}} {
		if p.enabled("Enable " + f.name) {
			flags += "(?" + f.value + ")"
		}
	}
	var options []string
	if p.text("true", "Include Capture Group 0") == "true" {
		options = append(options, "zero")
	}
	if p.enabled("extract-text-enable-named-groups", "Enable named group support", "Enable Named Group Support") {
		options = append(options, "named")
	}
	later := ""
	if p.enabled("extract-text-enable-repeating-capture-group", "Enable repeating capture group", "Enable Repeating Capture Group") {
		options, later = append(options, "repeating"), p.laterText()
	}
	arguments := []string{w.needText(p), sqlText(strings.Join(options, " ")), strconv.Itoa(p.count(1024, "Maximum Capture Group Length"))}
	var names []string
	for _, name := range p.own() {
		pattern := flags + p.text("", name)
		arguments, names = append(arguments, sqlText(name), sqlText(pattern)), append(names, name, name+".0")
		for i, group := range p.javaGroups(name, pattern) {
			number := strconv.Itoa(i + 1)
			names = append(names, name+"."+number, name+"."+cmp.Or(group, number))
		}
		names = append(names, regexp.MustCompile(regexp.QuoteMeta(name)+`(\.\w+)?\.\d+`).FindAllString(later, -1)...)
	}
	found := w.store("groups", sqlCall("nifi_extract", arguments...))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		w.setUnlessNull(name, memberOf(found, name))
	}
	return withUnmatched(map[string]string{"matched": fmt.Sprintf("size(map_keys(%s)) > 0", found)})
}

// ignoresContent reports whether a processor replaces the content with a text that does not depend on it.
func (p *processor) ignoresContent() bool {
	if p.kind != "ReplaceText" || p.text("", "Evaluation Mode") != entireText {
		return false
	}
	strategy, search := p.text("Regex Replace", "Replacement Strategy"), p.text(wholeText[0], "Regular Expression", "Search Value")
	return strategy == "Always Replace" || strategy == "Regex Replace" && slices.Contains(wholeText, search) && !groupReference.MatchString(p.text("$1", replacementProperty))
}
