package driver

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"

	"github.com/weirstream/weir/internal/webclient"
)

const convertKeystore = "convert a Java keystore to PEM, or remove the truststore if a public authority has signed " +
	"the server's certificate"

// tlsConfig returns what the properties with a prefix, such as "ssl.", ask for.
func tlsConfig(props map[string]string, prefix string) (*tls.Config, error) {
	roots, err := authorities(props, prefix+"ca.location")
	if err != nil {
		return nil, err
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}
	if props[prefix+"endpoint.identification.algorithm"] == "none" { // the chain is still verified
		conf.InsecureSkipVerify = true
		conf.VerifyConnection = func(s tls.ConnectionState) error {
			o := x509.VerifyOptions{Roots: conf.RootCAs, Intermediates: x509.NewCertPool()}
			for _, cert := range s.PeerCertificates[1:] {
				o.Intermediates.AddCert(cert)
			}
			_, err := s.PeerCertificates[0].Verify(o)
			return err
		}
	}
	if file := props[prefix+"certificate.location"]; file != "" {
		pair, err := tls.LoadX509KeyPair(file, def(props[prefix+"key.location"], file))
		if err != nil {
			return nil, fmt.Errorf("kafka: %scertificate.location: %w", prefix, err)
		}
		conf.Certificates = []tls.Certificate{pair}
	}
	return conf, nil
}

// authorities returns the certificates in the PEM file that a property names, or nil for those of this machine.
func authorities(props map[string]string, name string) (*x509.CertPool, error) {
	file, given := props[name], name
	if file == "" {
		return nil, nil
	}
	if origin := props[originPrefix+name]; aliases[origin] != "" {
		given = origin
	}
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("kafka: %s: %w", given, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("kafka: %s: %s holds no PEM certificate: %s", given, file, convertKeystore)
	}
	return pool, nil
}

// httpClient returns a client for a registry or a token endpoint. They are asked too rarely to keep connections for.
func httpClient(conf *tls.Config) *http.Client {
	over := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: conf, DisableKeepAlives: true}
	return &http.Client{Timeout: registryTry, Transport: over, CheckRedirect: webclient.CheckRedirect}
}
