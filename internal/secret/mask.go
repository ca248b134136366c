package secret

import (
	"regexp"
	"strings"
)

// This file recognizes credentials that somebody wrote as plain text. It goes by where they stand and not by their
// values, so it also finds a short one, and one that this process has never used.

var (
	credentialKey = regexp.MustCompile(`(?i)(passw(or)?d|passphrase|secret|` +
		`(api|secret|access|account|private|storage|master)[._-]?key|` +
		`(^|[._-])(pwd?|pass|token|bearer|hmac|authorization|cookie|user[._-]info|jaas\.config|client\.properties|` +
		`credentials_json|connection_string))$`)
	pagingKey = regexp.MustCompile(`(?i)(page|next|continuation)[._-]token$`)
	// ordinaryWord matches the credential keys that are also common in queries and messages.
	ordinaryWord = regexp.MustCompile(`^(\w+\.)?(token|pass|cookie|bearer|hmac|authorization)$`)
	parameter    = regexp.MustCompile(`\$\{([^}]*)\}|\{\{.*\}\}`)

	// Each of these has the credential as its first group.
	loginInURL  = regexp.MustCompile(`://(?:\$\{[^}]*\}|[^/:@\s"'{])*:([^@\s"]*(?:@[^/?@\s"']*)*)@`)
	loginOfCurl = regexp.MustCompile(`\bcurl\b.*?\s(?:-u|--user) +["']?[^\s:]+:([^\s"']+)`)
	loginHeader = regexp.MustCompile(`(?i)\b(?:authorization: *(?:bearer|basic)|x-[\w-]*(?:key|token):) *([^\s"'\\]+)`)
	privateKey  = regexp.MustCompile(`(-----BEGIN [A-Z ]*PRIVATE KEY-----(?:[^'"]*?-----END [A-Z ]*-----|[^'"\n]*))`)
	portAndPath = regexp.MustCompile(`^\d+[/?,;']`)
)

// IsCredential reports whether the name of an option, a setting, a parameter or a variable says that it holds one.
func IsCredential(key string) bool {
	return credentialKey.MatchString(key) && !pagingKey.MatchString(key)
}

// isPlain reports whether a value is spelled out, as opposed to taken from a secret, a parameter or a variable.
// One that the REST API has hidden already keeps the reason that it gives.
func isPlain(value string) bool {
	return value != "" && !Refers(value) && !parameter.MatchString(value) && !strings.HasPrefix(value, "[hidden")
}

// MaskOption is Mask for the value of an option, a setting, a parameter or a variable.
func MaskOption(key, value string) string {
	if isPlain(value) && IsCredential(key) && !unguarded() {
		return Redacted
	}
	return Mask(value)
}

// Mask returns a text with Redacted in place of each credential that is written as plain text. The text may be a
// flow, a DAG, SQL, a script, a URL or a message. Masking it again changes nothing.
func Mask(text string) string {
	if !strings.ContainsAny(text, ":= ") || unguarded() {
		return text
	}
	if strings.Contains(text, "\n") && yamlFile.MatchString(text) || strings.HasPrefix(text, "{flow:") {
		return MaskYAML(text, nil)
	}
	return maskText(text, allSeparators)
}

// The separators between a key and its value.
var (
	equalsSigns   = []string{"=>", ":=", "="}
	allSeparators = []string{"=>", ":=", "=", ":"}
)

func maskText(text string, separators []string) string {
	// The tests for a substring are many times faster than the patterns, and most texts have no credential.
	if strings.Contains(text, "://") && strings.Contains(text, "@") {
		text = maskGroup(loginInURL, text, portAndPath.MatchString)
	}
	if strings.Contains(text, "PRIVATE KEY") {
		text = maskGroup(privateKey, text, nil)
	}
	if strings.Contains(text, "curl") {
		text = maskGroup(loginOfCurl, text, isVariable)
	}
	if lower := strings.ToLower(text); strings.Contains(lower, "authorization:") || strings.Contains(lower, "x-a") {
		text = maskGroup(loginHeader, text, isVariable)
	}
	return maskAssignments(text, separators)
}

var variable = regexp.MustCompile(`^(\$[A-Z_][A-Z0-9_]*$|\$\(|\{\{)`)

func isVariable(value string) bool { return variable.MatchString(value) }

func maskGroup(pattern *regexp.Regexp, text string, keep func(string) bool) string {
	var out strings.Builder
	copied := 0
	for _, at := range pattern.FindAllStringSubmatchIndex(text, -1) {
		if value := text[at[2]:at[3]]; isPlain(value) && (keep == nil || !keep(value)) {
			out.WriteString(text[copied:at[2]] + Redacted)
			copied = at[3]
		}
	}
	return out.String() + text[copied:]
}

func isKeyByte(c byte) bool {
	return c|0x20 >= 'a' && c|0x20 <= 'z' || c >= '0' && c <= '9' || c == '_' || c == '.' || c == '-'
}

// maskAssignments masks what follows a credential's key, in the notations of SQL, JSON, URLs, shells and JAAS.
func maskAssignments(text string, separators []string) string {
	var out strings.Builder
	copied := 0
	for at := 0; at < len(text); at++ {
		start := at
		for at < len(text) && isKeyByte(text[at]) {
			at++
		}
		if at == start {
			continue
		}
		from, to := credentialAfter(text, start, at, separators)
		if value := text[from:to]; isPlain(value) && !isVariable(value) {
			out.WriteString(text[copied:from] + Redacted)
			copied, at = to, to
		}
	}
	return out.String() + text[copied:]
}

// credentialAfter returns the span of the credential that the key text[start:end] introduces, or an empty one.
func credentialAfter(text string, start, end int, separators []string) (from, to int) {
	key, rest := text[start:end], text[end:]
	before := text[max(start-1, 0):start]
	quotedKey := false
	if before == "'" || before == `"` || before == "`" {
		rest, quotedKey = strings.CutPrefix(strings.TrimPrefix(rest, `\`), before)
	}
	value := strings.TrimLeft(rest, " \t\r\n")
	separator := ""
	for _, s := range separators {
		if strings.HasPrefix(value, s) {
			separator, value = s, strings.TrimLeft(value[len(s):], " \t\r\n")
			break
		}
	}
	gap, quote := len(rest)-len(value), openingQuote(value)
	inQuery := before == "?" || before == "&"
	var isCredential bool
	switch {
	case gap == 0:
	case separator == "" && quote == "":
		isCredential = key == "--password" && rest[:gap] == " " && !strings.HasPrefix(value, "-")
	case separator == "": // as in OPTIONS (password 'x'), but not in GRANT USAGE ON SECRET 'name'
		isCredential = rest[:gap] == " " && IsCredential(key) && !ordinaryWord.MatchString(key) &&
			!strings.EqualFold(key, "secret")
	case quote == "" && (separator != "=" || gap > 1): // as in a message, or in a comparison of two columns
	case inQuery:
		isCredential = credentialParameter.MatchString(key) || IsCredential(key)
	default:
		isCredential = IsCredential(key) && (quotedKey || !ordinaryWord.MatchString(key))
	}
	if !isCredential || quote != "" && quote == before && !quotedKey { // that quote ends the text around the key
		return 0, 0
	}
	from = len(text) - len(value) + len(quote)
	return from, from + valueLength(text[from:], quote, inQuery)
}

// openingQuote returns the quote that a text begins with. In a line of a log it is escaped.
func openingQuote(text string) string {
	for _, quote := range []string{"'", `"`, `\"`} {
		if strings.HasPrefix(text, quote) {
			return quote
		}
	}
	return ""
}

// valueLength returns the length of the value that begins a text, after its opening quote if it has one.
func valueLength(text, quote string, inQuery bool) int {
	if quote == "" {
		if at := parameter.FindStringIndex(text[:min(len(text), 200)]); at != nil && at[0] == 0 {
			return 0
		}
		ends := " \t\r\n;\"'`\\"
		if inQuery {
			ends += "&,}"
		}
		return indexOrEnd(text, ends)
	}
	for i := 0; i < len(text); i++ {
		switch rest := text[i:]; {
		case strings.HasPrefix(rest, quote+quote):
			i += 2*len(quote) - 1
		case strings.HasPrefix(rest, quote):
			return i
		case rest[0] == '\\' && !strings.HasPrefix(rest, `\',`) && !strings.HasPrefix(rest, `\')`):
			i++ // Flink and DuckDB have no escapes, so there a backslash can be the last character
		}
	}
	return indexOrEnd(text, "\n")
}

func indexOrEnd(text, chars string) int {
	if i := strings.IndexAny(text, chars); i >= 0 {
		return i
	}
	return len(text)
}
