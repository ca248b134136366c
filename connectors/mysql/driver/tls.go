package driver

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/option"
)

// security is how a connection uses TLS.
type security struct {
	config *tls.Config // nil: it does not
	// optional lets a server that offers no TLS be used without. A handshake that fails is an error all the same.
	optional bool
	plain    atomic.Bool // the last connection has done without the optional TLS

	ignored []string // warnings about parameters that have no effect
}

// read takes the ssl parameters of a connection.
func (s *security) read(o option.Set, host string) error {
	ignore := func(parameter, why string) {
		if o.Has(parameter) {
			s.ignored = append(s.ignored, fmt.Sprintf("the MySQL connection ignores %s, because %s", parameter, why))
		}
	}
	mode := o.Text("ssl-mode")
	switch {
	case mode == "DISABLED" && !o.Has("ssl-ca"):
		ignore("ssl-cert", "it does not use TLS: set ssl-mode to REQUIRED or VERIFY_IDENTITY")
		ignore("ssl-key", "it does not use TLS")
		return nil
	case mode == "DISABLED":
		ignore("ssl-mode", "ssl-ca turns on TLS as VERIFY_IDENTITY does")
	}
	s.optional = mode == "PREFERRED" && !o.Has("ssl-ca") && !o.Has("ssl-cert")
	// As with MySQL's clients, PREFERRED and REQUIRED alone only encrypt.
	checksHost := mode == "VERIFY_IDENTITY" || o.Has("ssl-ca") && mode != "REQUIRED"
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, InsecureSkipVerify: !checksHost}
	if o.Has("ssl-ca") {
		pem, err := os.ReadFile(o.Text("ssl-ca"))
		config.RootCAs = x509.NewCertPool()
		if err == nil && !config.RootCAs.AppendCertsFromPEM(pem) {
			err = errors.New("it holds no PEM certificate")
		}
		if err != nil {
			return fmt.Errorf("ssl-ca: %w", err)
		}
		if !checksHost {
			config.VerifyConnection = signedBy(config.RootCAs)
		}
	}
	if o.Has("ssl-cert") {
		pair, err := tls.LoadX509KeyPair(o.Text("ssl-cert"), o.Text("ssl-key"))
		if err != nil {
			return fmt.Errorf("ssl-cert: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	} else {
		ignore("ssl-key", "it has no client certificate: set ssl-cert")
	}
	s.config = config
	return nil
}

// signedBy returns a check of the server's certificate that leaves out its name, as MySQL's VERIFY_CA does.
func signedBy(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, c := range state.PeerCertificates[1:] {
			o.Intermediates.AddCert(c)
		}
		_, err := state.PeerCertificates[0].Verify(o)
		return err
	}
}

// try calls connect with the connection's configuration, and once more without if TLS is optional and the server has
// greeted it without offering any.
func (s *security) try(connect func(client.Option) error) error {
	var attempt *client.Conn
	err := connect(func(c *client.Conn) error {
		attempt = c
		c.SetTLSConfig(s.config)
		return nil
	})
	plain := err != nil && s.optional && offersNoTLS(attempt)
	if err == nil || plain {
		s.plain.Store(plain)
	}
	if plain {
		return connect(func(*client.Conn) error { return nil })
	}
	return err
}

// offersNoTLS reports whether the greeting of a server has arrived, and lacks the capability. c may be nil.
func offersNoTLS(c *client.Conn) bool {
	return c != nil && c.CapabilityString() != "" &&
		!slices.Contains(strings.Split(c.CapabilityString(), "|"), mysql.CapNames[mysql.CLIENT_SSL])
}

// current returns the configuration with which the last connection was made.
func (s *security) current() *tls.Config {
	if s.plain.Load() {
		return nil
	}
	return s.config
}

// logTo logs the warnings about a connection.
func (c *config) logTo(log *slog.Logger) { changes.LogIgnored(log, c.Connection, c.tls.ignored) }
