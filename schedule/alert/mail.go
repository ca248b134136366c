package alert

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	netmail "net/mail"
	"net/url"
	"slices"
	"strings"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"
)

// A mailer sends mails through one server.
type mailer struct {
	host, port string
	tls        bool          // from the first byte; else as soon as the server offers it
	user       *url.Userinfo // nil: no login
	from       *netmail.Address
	to         []*netmail.Address
}

func newMail(setting string) (func(context.Context, Alert) error, error) {
	const want = "want smtp://USER:PASSWORD@HOST:587?from=ADDRESS&to=ADDRESS,ADDRESS"
	u, err := url.Parse(setting)
	if err != nil || u.Hostname() == "" || u.Scheme != "smtp" && u.Scheme != "smtps" {
		return nil, errors.New(want)
	}
	m := &mailer{host: u.Hostname(), tls: u.Scheme == "smtps", port: u.Port()}
	if m.port == "" {
		m.port = map[bool]string{true: "465", false: "587"}[m.tls]
	}
	if m.from, err = netmail.ParseAddress(u.Query().Get("from")); err != nil {
		return nil, fmt.Errorf("from: %w: %s", err, want)
	}
	if m.to, err = netmail.ParseAddressList(u.Query().Get("to")); err != nil {
		return nil, fmt.Errorf("to: %w: %s", err, want)
	}
	if _, ok := u.User.Password(); ok {
		m.user = u.User
	}
	return m.send, nil
}

func (m *mailer) send(ctx context.Context, a Alert) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(m.host, m.port))
	if err != nil {
		return err
	}
	// go-mail neither closes the connection after a failed login nor follows ctx once it is connected.
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if err := m.talk(ctx, conn, a); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

func (m *mailer) talk(ctx context.Context, conn net.Conn, a Alert) error {
	policy := mail.TLSOpportunistic
	if m.tls {
		conn, policy = tls.Client(conn, &tls.Config{ServerName: m.host}), mail.NoTLS // no STARTTLS within TLS
	}
	options := []mail.Option{
		mail.WithTLSPolicy(policy), mail.WithHELO("localhost"), mail.WithTimeout(patience), mail.WithoutNoop(),
		mail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return conn, nil }),
	}
	if m.user != nil {
		options = append(options, mail.WithSMTPAuthCustom(&login{host: m.host, user: m.user}))
	}
	c, err := mail.NewClient(m.host, options...)
	if err != nil {
		return err
	}
	message := m.message(a)
	err = c.DialAndSendWithContext(ctx, message)
	if message.IsDelivered() { // an error after that would only have the alert sent twice
		return nil
	}
	return err
}

// A login authenticates with a mechanism that the server offers. Both send the password as it is, so they refuse a
// server on another machine without TLS.
type login struct {
	smtp.Auth // chosen by Start
	host      string
	user      *url.Userinfo
}

// Start implements smtp.Auth.
func (l *login) Start(server *smtp.ServerInfo) (mechanism string, first []byte, err error) {
	offers := func(name string) bool {
		return slices.ContainsFunc(server.Auth, func(offered string) bool { return strings.EqualFold(offered, name) })
	}
	password, _ := l.user.Password()
	switch {
	case offers("PLAIN") || len(server.Auth) == 0:
		l.Auth = smtp.PlainAuth("", l.user.Username(), password, l.host, false)
	case offers("LOGIN"):
		l.Auth = smtp.LoginAuth(l.user.Username(), password, l.host, false)
	default:
		return "", nil, fmt.Errorf("the server offers the mechanisms %s: enable PLAIN or LOGIN for this account", strings.Join(server.Auth, ", "))
	}
	return l.Auth.Start(server)
}

// message is a plain text. All mails of an incident are one thread.
func (m *mailer) message(a Alert) *mail.Msg {
	thread := fmt.Sprintf("%x", sha256.Sum256([]byte(a.Incident)))[:32]
	message := mail.NewMsg(mail.WithNoDefaultUserAgent())
	message.FromMailAddress(m.from)
	message.ToMailAddress(m.to...)
	message.Subject(cut(a.title(), 200)) // it encodes control characters, so no text can begin a header
	message.SetDateWithValue(a.At)
	message.SetMessageIDWithValue(fmt.Sprintf("%s.%s.%d@weir", thread, a.Kind, a.At.Unix()))
	message.SetGenHeader(mail.HeaderReferences, "<"+thread+"@weir>")
	message.SetGenHeader("Auto-Submitted", "auto-generated")
	message.SetBodyString(mail.TypeTextPlain, strings.ReplaceAll(a.text(), "\n", "\r\n")+"\r\n")
	return message
}
