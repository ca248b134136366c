package alert

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"strings"
	"testing"
	"time"
)

// An alert of somebody who tries to say more than a text can.
var nasty = Alert{
	Incident: "nightly/2026-05-01", Kind: Failed, DAG: "nightly\r\nBcc: all@example.com", Run: "2026-05-01", Task: "*promote*",
	Reason: "<!channel> 5 < 6 & größer\n.\nQUIT", Link: "http://127.0.0.1:8081/#/dags/nightly", At: time.Date(2026, 5, 2, 2, 0, 0, 0, time.UTC),
}

// Each service gets the call that its documentation has.
func TestHTTP(t *testing.T) {
	got := map[string]map[string]any{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body map[string]any
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil || r.Method != http.MethodPost || r.Header.Get("Content-Type") != "application/json" {
			t.Errorf("%s %s: %v", r.Method, r.URL, err)
		}
		got[r.URL.Path] = body
		w.WriteHeader(http.StatusAccepted)
	}))
	defer s.Close()
	c, err := New(map[string]string{
		"alerts.ops.webhook": s.URL + "/hook", "alerts.ops.slack": s.URL + "/services/T0/B0/secret",
		"alerts.page": "https://weir.example.com/", "alerts.ops.pagerduty": strings.Replace(s.URL, "://", "://key0@", 1), "connections.kafka.default": "x",
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Send(t.Context(), "ops", nasty); err != nil {
		t.Fatal(err)
	}
	if hook := got["/hook"]; hook["incident"] != nasty.Incident || hook["kind"] != "failed" || hook["reason"] != nasty.Reason || hook["at"] != "2026-05-02T02:00:00Z" {
		t.Errorf("webhook: %v", hook)
	}
	want := "DAG nightly Bcc: all@example.com failed in task *promote*\nRun: 2026-05-01\n&lt;!channel&gt; 5 &lt; 6 &amp; größer\n.\nQUIT\n" + nasty.Link
	if slack := got["/services/T0/B0/secret"]; slack["text"] != want || slack["mrkdwn"] != false {
		t.Errorf("Slack: %v", slack)
	}
	event := got["/v2/enqueue"]
	payload, _ := event["payload"].(map[string]any)
	if event["routing_key"] != "key0" || event["event_action"] != "trigger" || event["dedup_key"] != nasty.Incident || event["client_url"] != nasty.Link ||
		payload["severity"] != "error" || payload["source"] != nasty.DAG || !strings.HasPrefix(fmt.Sprint(payload["summary"]), "DAG nightly") {
		t.Errorf("PagerDuty: %v", event)
	}
	if err := c.Send(t.Context(), "ops", Alert{Incident: nasty.Incident, Kind: Recovered, DAG: "nightly", Link: "/#dags/nightly"}); err != nil {
		t.Fatal(err)
	}
	if event := got["/v2/enqueue"]; event["event_action"] != "resolve" || event["dedup_key"] != nasty.Incident || event["payload"] != nil {
		t.Errorf("PagerDuty: %v", event)
	}
	if link := got["/hook"]["link"]; link != "https://weir.example.com/#dags/nightly" {
		t.Errorf("link %v", link)
	}
}

// Who did not get an alert is named, without the address, and the others get it.
func TestRefused(t *testing.T) {
	took := 0
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/secret0":
			http.Error(w, "invalid_token", http.StatusForbidden)
		case "/secret1":
			http.Redirect(w, r, "/webhook", http.StatusTemporaryRedirect)
		default:
			took++
		}
	}))
	defer s.Close()
	gone := httptest.NewServer(nil)
	gone.Close()
	for setting, want := range map[string]string{
		s.URL + "/secret0": "slack of channel ops did not take the alert: it answered 403 Forbidden: invalid_token",
		s.URL + "/secret1": "it answered 307", gone.URL + "/secret2": "connection refused",
	} {
		c, err := New(map[string]string{"alerts.ops.slack": setting, "alerts.ops.webhook": s.URL + "/webhook"})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Send(t.Context(), "ops", nasty); !errors.Is(err, ErrSome) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if took != 3 {
		t.Errorf("the other way got %d alerts", took)
	}
	c, err := New(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Send(t.Context(), "ops", nasty); err == nil || !strings.Contains(err.Error(), "there is no channel ops: set alerts.ops.mail") {
		t.Errorf("got %v", err)
	}
}

// A mail has the headers that it should have and no others, whatever a DAG is called.
func TestMail(t *testing.T) {
	server, mails := serveMail(t)
	c, err := New(map[string]string{"alerts.on.call.mail": "smtp://me:secret@" + server + "?from=Weir+<weir@example.com>&to=a@example.com,b@example.com"})
	if err != nil {
		t.Fatal(err)
	}
	if names := c.Names(); len(names) != 1 || names[0] != "on.call" {
		t.Errorf("channels %v", names)
	}
	second := nasty
	second.Kind = Recovered
	var references []string
	for _, a := range []Alert{nasty, second} {
		if err := c.Send(t.Context(), "on.call", a); err != nil {
			t.Fatal(err)
		}
		got := <-mails
		if got.to != "<a@example.com> <b@example.com>" || got.from != "<weir@example.com>" {
			t.Errorf("from %s to %s", got.from, got.to)
		}
		m, err := mail.ReadMessage(strings.NewReader(got.data))
		if err != nil {
			t.Fatal(err)
		}
		subject, err := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
		if err != nil || !strings.HasPrefix(subject, "DAG nightly Bcc: all@example.com ") || m.Header.Get("Bcc") != "" || len(m.Header) != 10 {
			t.Errorf("%v: subject %q of headers %v", err, subject, m.Header)
		}
		body, err := io.ReadAll(quotedprintable.NewReader(m.Body))
		if err != nil || !strings.Contains(string(body), "5 < 6 & größer\r\n.\r\nQUIT\r\n"+nasty.Link) {
			t.Errorf("%v: body %q", err, body)
		}
		references = append(references, m.Header.Get("References"))
	}
	if references[0] != references[1] {
		t.Errorf("two threads: %v", references)
	}
}

type received struct{ from, to, data string }

// serveMail is a mail server on loopback that takes everything.
func serveMail(t *testing.T) (address string, mails chan received) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	mails = make(chan received, 10)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			takeMail(conn, mails)
		}
	}()
	return l.Addr().String(), mails
}

func takeMail(conn net.Conn, mails chan<- received) {
	defer conn.Close()
	r := bufio.NewReader(conn)
	fmt.Fprint(conn, "220 test\r\n")
	var got received
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return
		}
		word, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		switch {
		case strings.HasPrefix(word, "EHLO"):
			fmt.Fprint(conn, "250-test\r\n250 AUTH PLAIN\r\n")
		case strings.HasPrefix(word, "AUTH"):
			fmt.Fprint(conn, "235 yes\r\n")
		case word == "DATA":
			fmt.Fprint(conn, "354 go on\r\n")
			for line, err = r.ReadString('\n'); err == nil && line != ".\r\n"; line, err = r.ReadString('\n') {
				got.data += strings.TrimPrefix(line, ".")
			}
			fmt.Fprint(conn, "250 taken\r\n")
			mails <- got
		case word == "QUIT":
			fmt.Fprint(conn, "221 bye\r\n")
			return
		default:
			address, _, _ := strings.Cut(rest, " ")
			if word == "MAIL FROM" {
				got.from = address
			} else {
				got.to = strings.TrimSpace(got.to + " " + address)
			}
			fmt.Fprint(conn, "250 ok\r\n")
		}
	}
}

// The login uses a mechanism that the server offers, and a mail that the server has taken counts whatever follows.
func TestMailLogin(t *testing.T) {
	const delivery = "|MAIL=250 ok|RCPT=250 ok|DATA=354 go on|.=250 taken" // and then the server hangs up
	for _, tt := range []struct{ name, script, want string }{
		{"LOGIN alone", "EHLO=250-test\r\n250 AUTH XOAUTH2 LOGIN|AUTH LOGIN=334 VXNlcm5hbWU6|bWU==334 UGFzc3dvcmQ6|c2VjcmV0=235 yes" + delivery, ""},
		{"PLAIN first", "EHLO=250-test\r\n250 AUTH LOGIN PLAIN|AUTH PLAIN AG1lAHNlY3JldA===235 yes" + delivery, ""},
		{"neither", "EHLO=250-test\r\n250 AUTH GSSAPI NTLM|QUIT=221 bye", "the server offers the mechanisms GSSAPI, NTLM"},
		{"wrong password", "EHLO=250-test\r\n250 AUTH PLAIN|AUTH=535 no such account", "no such account"},
		{"refused mail", "EHLO=250-test\r\n250 AUTH PLAIN|AUTH=235 yes|MAIL=250 ok|RCPT=250 ok|DATA=354 go on|.=554 spam", "spam"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			played := make(chan error, 1)
			go func() { played <- playServer(l, strings.Split(tt.script, "|")) }()
			send, err := newMail("smtp://me:secret@" + l.Addr().String() + "?from=weir@example.com&to=a@example.com")
			if err != nil {
				t.Fatal(err)
			}
			err = send(t.Context(), Alert{Kind: Failed, DAG: "nightly"})
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
			if err := <-played; err != nil {
				t.Error(err)
			}
		})
	}
}

// playServer serves one connection by steps of the form PREFIX=REPLY.
func playServer(l net.Listener, steps []string) error {
	conn, err := l.Accept()
	if err != nil {
		return err
	}
	defer conn.Close()
	fmt.Fprint(conn, "220 test\r\n")
	lines := bufio.NewScanner(conn)
	for _, step := range steps {
		i := strings.LastIndexByte(step, '=')
		for lines.Scan() && step[:i] == "." && lines.Text() != "." {
		}
		if !strings.HasPrefix(lines.Text(), step[:i]) {
			return fmt.Errorf("the client sent %q, want %q", lines.Text(), step[:i])
		}
		fmt.Fprint(conn, step[i+1:], "\r\n")
	}
	return nil
}

// A setting that cannot work is refused when it is read, without its value.
func TestSettings(t *testing.T) {
	for key, tt := range map[string]struct{ value, want string }{
		"alerts.ops.email":     {"x", "want alerts.CHANNEL.KIND with one of the kinds mail, pagerduty, slack, webhook"},
		"alerts.slack":         {"x", "want alerts.CHANNEL.KIND"},
		"alerts.ops.slack":     {"hooks.slack.com/secret", "alerts.ops.slack: want a URL"},
		"alerts.ops.webhook":   {"ftp://secret", "want a URL"},
		"alerts.ops.pagerduty": {"https://events.pagerduty.com/secret", "want an integration key, or https://KEY@HOST"},
		"alerts.ops.mail":      {"smtp://host?from=weir@example.com&to=", "to: mail: no address"},
		"alerts.x.mail":        {"secret", "want smtp://USER:PASSWORD@HOST:587"},
	} {
		if _, err := New(map[string]string{key: tt.value}); err == nil || !strings.Contains(err.Error(), tt.want) || !strings.HasPrefix(err.Error(), key) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %s", key, err, tt.want)
		}
	}
}
