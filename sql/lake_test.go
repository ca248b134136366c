package sql

import (
	"net/http"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/internal/lake"
)

// What a catalog names is opened with the options of the lake where they hold.
func TestPlacesOfTheCatalog(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		lake, place, uri string
		inside           bool
	}{
		{"s3://b/lake?endpoint=e", "s3://b/lake/gold/t-1", "s3://b/lake/gold/t-1?endpoint=e", true},
		{"s3://b/lake?endpoint=e", "s3a://b/lake/gold/t-1", "s3a://b/lake/gold/t-1?endpoint=e", true},
		{"s3://b?endpoint=e", "s3://b/gold/t-1", "s3://b/gold/t-1?endpoint=e", true},
		{"s3://b/lake?endpoint=e", "s3://b/lakes/t", "s3://b/lakes/t?endpoint=e", false},
		{"s3://b/lake?endpoint=e", "s3://other/lake/t", "s3://other/lake/t", false},
		{"s3://b/lake?endpoint=e", "s3://b/lake/t?endpoint=f", "s3://b/lake/t?endpoint=f", false},
		{"/data/lake", "file:/data/lake/gold/t-1", "file:/data/lake/gold/t-1", true},
		{"/data/lake", "file:///data/lake/gold/t-1", "file:///data/lake/gold/t-1", true},
		{"/data/lake", "/data/lake/../t", "/data/lake/../t", false},
		{"/data/lake", "s3://data/lake/t", "s3://data/lake/t", false},
	} {
		l, err := lake.Open(tt.lake, false)
		if err != nil {
			t.Fatal(err)
		}
		if uri, inside := l.Reach(tt.place); uri != tt.uri || inside != tt.inside {
			t.Errorf("in %s, %s is reached by %s, inside %t", tt.lake, tt.place, uri, inside)
		}
	}
}

func TestWarnOfURL(t *testing.T) {
	t.Parallel()
	for at, want := range map[string]string{
		"s3://b/why?":               `means the folder "/why", because ? begins the options`,
		"gs://b/p=a%3A1":            `means the folder "/p=a:1", because % begins an escape`,
		"s3://b/x%23y%25%3F":        "",
		"s3://b/x?secret_key=a%2Fb": "",
		"s3://b/my%20lake/t":        "",
		"/data/x#y":                 "",
		"file:///data/x#y":          "",
	} {
		l, err := lake.Open("s3://b/my%20lake", false)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		l.Warn = func(text string) { got += text }
		l.WarnOfURL(at)
		if !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "sesame") {
			t.Errorf("%s: got the warning %q, want %q", at, got, want)
		}
	}
}

// An escape in a URL gets one warning, and a # is refused. The cure reaches the folder that was meant.
func TestURLsOfOtherFolders(t *testing.T) {
	t.Parallel()
	options := fakeBucket(t, func(*http.Request) bool { return false })
	var warned []string
	s := begin(t, Options{Lake: "s3://b/lake" + options, External: External{Warn: func(text string) {
		if at, _, ok := strings.Cut(text, " means the folder "); ok {
			warned = append(warned, at)
		}
	}}})
	play(t, s, `
		create table delta.´s3://b/t%41`+options+`´ as select 1 as n
		from delta.´s3://b/t%41`+options+`´ => 1
		from delta.´s3://b/tA`+options+`´ => 1
		insert overwrite directory 's3://b/x#y`+options+`' using json select 2 as n
		create table delta.´s3://b/x#y`+options+`´ as select 1 as n !! write it as %23
		from json.´s3://b/x%23y´ => 2
		from json.´s3://b/%78%23y´ => 2`)
	if got, want := strings.Join(warned, " "), "s3://b/t%41 s3://b/%78%23y"; got != want {
		t.Errorf("got warnings of %q, want %q", got, want)
	}
}
