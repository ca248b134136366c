package driver

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"

	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/option"
)

// security is how a connection uses TLS.
type security struct {
	config *tls.Config // nil: it does not
	// optional is set for a client certificate without ssl-mode and ssl-ca. MySQL's own clients then use TLS if the server
	// offers it. Earlier releases ignored such a certificate, so it must not keep a connection from working.
	optional bool
	plain    atomic.Bool // the last connection has done without the optional TLS

	ignored []string          // warnings about parameters that have no effect
	warn    func(text string) // takes later warnings; may be nil
}

// read takes the ssl parameters of a connection.
func (s *security) read(o option.Set, host string) error {
	ignore := func(parameter, why string) {
		if o.Has(parameter) {
			s.ignored = append(s.ignored, ignoredParameter(parameter, why))
		}
	}
	mode := o.Text("ssl-mode")
	s.optional = !o.Has("ssl-mode") && !o.Has("ssl-ca") && o.Has("ssl-cert")
	switch {
	case s.optional:
	case mode == "DISABLED" && !o.Has("ssl-ca"):
		ignore("ssl-cert", "it does not use TLS: set ssl-mode to REQUIRED or VERIFY_IDENTITY")
		ignore("ssl-key", "it does not use TLS")
		return nil
	case mode == "DISABLED":
		ignore("ssl-mode", "ssl-ca turns on TLS as VERIFY_IDENTITY does")
	case mode == "REQUIRED":
		ignore("ssl-ca", "the ssl-mode REQUIRED does not verify the server: set VERIFY_IDENTITY")
	}
	// As with MySQL's clients, REQUIRED only encrypts.
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, InsecureSkipVerify: mode == "REQUIRED" || s.optional}
	if o.Has("ssl-ca") {
		pem, err := os.ReadFile(o.Text("ssl-ca"))
		config.RootCAs = x509.NewCertPool()
		if err == nil && !config.RootCAs.AppendCertsFromPEM(pem) {
			err = errors.New("it holds no PEM certificate")
		}
		if err != nil {
			return fmt.Errorf("ssl-ca: %w", err)
		}
	}
	if o.Has("ssl-cert") {
		pair, err := tls.LoadX509KeyPair(o.Text("ssl-cert"), o.Text("ssl-key"))
		if err != nil && s.optional {
			ignore("ssl-cert", fmt.Sprintf("it cannot be read with ssl-key (%v), and does not use TLS", err))
			return nil
		}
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

func ignoredParameter(name, why string) string {
	return fmt.Sprintf("the MySQL connection ignores %s, because %s", name, why)
}

// try calls connect with the connection's configuration, and once more with nil if the server refuses optional TLS.
func (s *security) try(connect func(*tls.Config) error) error {
	if !s.optional || s.config == nil {
		return connect(s.config)
	}
	// A server that distrusts the certificate may close the connection before its alert is read.
	config, presented := s.config.Clone(), false
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		presented = true
		return &config.Certificates[0], nil
	}
	err := connect(config)
	refused := err != nil && !errors.As(err, new(*mysql.MyError)) && (presented || aboutTLS(err))
	if wasPlain := s.plain.Swap(refused); refused && !wasPlain && s.warn != nil {
		s.warn(ignoredParameter("ssl-cert", fmt.Sprintf("TLS has failed (%v), so Weir logs in without it: set ssl-mode to REQUIRED to prevent that", err)))
	}
	if refused {
		return connect(nil)
	}
	return err
}

// aboutTLS reports whether a connection failed in its TLS handshake. It goes by the text, because go-mysql and
// crypto/tls give most of these errors no type.
func aboutTLS(err error) bool {
	return strings.Contains(err.Error(), "does not support TLS") || strings.Contains(err.Error(), "tls: ")
}

// current returns the configuration with which the last connection was made.
func (s *security) current() *tls.Config {
	if s.plain.Load() {
		return nil
	}
	return s.config
}

// logTo logs the warnings about a connection, now and later.
func (c *config) logTo(log *slog.Logger) {
	c.tls.warn = func(text string) { changes.LogIgnored(log, c.Connection, []string{text}) }
	changes.LogIgnored(log, c.Connection, c.tls.ignored)
}
