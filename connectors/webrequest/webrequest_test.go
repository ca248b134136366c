package webrequest

import (
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// Whatever a value is, it arrives whole in its segment and its parameter, or the row is refused.
func TestValuesStayInPlace(t *testing.T) {
	template, err := ParseTemplate(`https://shop.example/größe 1/%{v}/{v}/end?q={v}&filter={"a":1}`)
	if err != nil {
		t.Fatal(err)
	}
	pieces := []string{"/", "\\", ".", "..", "?", "#", "&", "=", "%", "2F", "@", ":", " ", "+", ";", "\r\n", "é", "\xff", "{v}", "a"}
	random, filled := rand.New(rand.NewPCG(1, 2)), 0
	for range 2000 {
		value := ""
		for range random.IntN(5) {
			value += pieces[random.IntN(len(pieces))]
		}
		address, err := template.Fill(func(string) (string, bool) { return value, true })
		if err != nil {
			continue
		}
		filled++
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		if u.Host != "shop.example" || strings.Count(u.EscapedPath(), "/") != 4 || u.Path != "/größe 1/%"+value+"/"+value+"/end" ||
			value == "" || strings.Contains(u.Path, "/../") || strings.Contains(u.Path, "/./") ||
			len(u.Query()) != 2 || u.Query().Get("q") != value || u.Query().Get("filter") != `{"a":1}` {
			t.Fatalf("%q gives %s", value, u)
		}
	}
	if filled < 1300 {
		t.Errorf("only %d values are accepted", filled)
	}
}

func TestMisplacedColumns(t *testing.T) {
	for _, address := range []string{"{v}", "https://{v}/a", "https://a.example{v}", "https://a.example:{v}/", "https://{v}@a.example", "https://a.example?{v}=1", "https://a.example/#{v}"} {
		if _, err := ParseTemplate(address); err == nil {
			t.Errorf("%s is accepted", address)
		}
	}
}

func TestCharsets(t *testing.T) {
	for charset, body := range map[string]string{"utf8": "é", "UTF-8": "\ufeffé", "latin1": "\xe9"} {
		got, err := UTF8(http.Header{"Content-Type": {"text/plain; charset=" + charset}}, []byte(body))
		if err != nil || string(got) != "é" {
			t.Errorf("%s: %q, %v", charset, got, err)
		}
	}
}
