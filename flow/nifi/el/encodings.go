package el

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"html"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const csvMarks = ",\"\r\n"

func escapeCSV(text string) string {
	if !strings.ContainsAny(text, csvMarks) {
		return text
	}
	return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
}

func unescapeCSV(text string) string {
	if len(text) < 2 || text[0] != '"' || text[len(text)-1] != '"' {
		return text
	}
	return strings.ReplaceAll(text[1:len(text)-1], `""`, `"`)
}

var (
	javaEscape  = regexp.MustCompile(`(?:\\u[[:xdigit:]]{4})+|\\(?:[0-3][0-7]{2}|[0-7]{1,2}|[btnfru\\])?`)
	xmlEntity   = regexp.MustCompile(`&(?:amp|lt|gt|quot|apos|#\d+|#[xX][[:xdigit:]]+);`)
	xmlNames    = map[rune]string{'&': "&amp;", '<': "&lt;", '>': "&gt;", '"': "&quot;", '\'': "&apos;"}
	formEscapes = strings.NewReplacer("%2A", "*", "~", "%7E") // where Java differs from package url
)

func unescapeJSON(a values) (_ any, err error) {
	text := javaEscape.ReplaceAllStringFunc(a.text(0), func(escape string) string {
		if escape == `\` {
			return ""
		}
		if i := strings.IndexByte(`btnfr\`, escape[1]); i >= 0 {
			return "\b\t\n\f\r\\"[i : i+1]
		}
		base := 8
		if escape[1] == 'u' {
			base = 16
		}
		var units []uint16
		for digits := range strings.SplitSeq(escape[1:], `\`) {
			unit, invalid := strconv.ParseUint(strings.TrimPrefix(digits, "u"), base, 16)
			if invalid != nil {
				err = errors.New(`\u needs four hexadecimal digits`)
			}
			units = append(units, uint16(unit))
		}
		return string(utf16.Decode(units))
	})
	return text, err
}

func escapeXML(text string) string {
	var out strings.Builder
	for _, c := range text {
		switch {
		case xmlNames[c] != "":
			out.WriteString(xmlNames[c])
		case c < ' ' && c != '\t' && c != '\n' && c != '\r', c == 0xfffe, c == 0xffff: // XML 1.0 has none of these
		case c >= 0x7f && c <= 0x9f && c != 0x85:
			fmt.Fprintf(&out, "&#%d;", c)
		default:
			out.WriteRune(c)
		}
	}
	return out.String()
}

func unescapeXML(text string) string {
	return xmlEntity.ReplaceAllStringFunc(text, func(entity string) string {
		if entity[1] != '#' {
			return html.UnescapeString(entity)
		}
		base := 10
		if entity[2] > '9' {
			base = 16
		}
		c, err := strconv.ParseInt(strings.Trim(entity, "&#xX;"), base, 32)
		if err != nil {
			return entity
		}
		return string(rune(c))
	})
}

func urlEncode(text string) string { return formEscapes.Replace(url.QueryEscape(text)) }

func urlDecode(a values) (any, error) {
	text, err := url.QueryUnescape(a.text(0))
	return validText(text), err
}

// validText replaces each sequence that is not UTF-8 by one replacement character.
func validText(text string) string {
	var out strings.Builder
	for text != "" {
		c, size := utf8.DecodeRuneInString(text)
		for c == utf8.RuneError && size < len(text) && !utf8.FullRuneInString(text[:size+1]) {
			size++
		}
		out.WriteRune(c)
		text = text[size:]
	}
	return out.String()
}

func base64Decode(a values) (any, error) {
	text, encoding := a.text(0), base64.RawStdEncoding
	if strings.HasSuffix(text, "=") {
		encoding = base64.StdEncoding
	}
	decoded, err := encoding.DecodeString(text)
	if err != nil || strings.ContainsAny(text, "\r\n") {
		return nil, fmt.Errorf("%.40q is not Base64", text)
	}
	return validText(string(decoded)), nil
}

var algorithms = map[string]func() hash.Hash{
	"MD5": md5.New, "SHA": sha1.New, "SHA-1": sha1.New, "SHA-224": sha256.New224, "SHA-256": sha256.New, "SHA-384": sha512.New384, "SHA-512": sha512.New,
}

func algorithm(name string) (hash.Hash, error) {
	create := algorithms[strings.ToUpper(name)]
	if create == nil {
		return nil, fmt.Errorf("the hash algorithm %s is not supported: use MD5, SHA-1, SHA-224, SHA-256, SHA-384 or SHA-512", name)
	}
	return create(), nil
}

func digest(a values) (any, error) {
	h, err := algorithm(a.text(1))
	if err != nil {
		return nil, err
	}
	_, err = h.Write([]byte(a.text(0)))
	return hex.EncodeToString(h.Sum(nil)), err
}
