package objectstore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"

	"sierradb/cmd/sierradb/internal/cmdline"
)

// messageMax is how many bytes of a server's message an error has. Amazon names the missing right behind a long ARN.
const messageMax = 400

// coldCode is the answer for an object in a storage class such as Glacier.
const coldCode = "InvalidObjectState"

// explain returns an error with the cause and the remedy, and without keys. action is the right that the request needs,
// and name is its object, or "".
func (s *s3) explain(err error, action, name string) error {
	if err == nil {
		return nil
	}
	explained := errors.New(s.cause(err, action, name))
	_, lacksKeys := errors.AsType[*keysError](err)
	refusal, isRefusal := errors.AsType[minio.ErrorResponse](err)
	switch {
	case refusal.Code == coldCode:
		return coldError{explained}
	case lacksKeys || isRefusal && refusal.StatusCode < http.StatusInternalServerError && !isBusy(refusal):
		return refusalError{explained}
	}
	return explained
}

// statusClientClosed is what nginx answers for a request that was given up.
const statusClientClosed = 499

// isBusy reports whether an answer asks for a later try. Some vendors throttle with the status 400 or 403. The S3
// library also tries an expired token again, but that error lasts until somebody replaces the keys.
func isBusy(e minio.ErrorResponse) bool {
	switch e.StatusCode {
	case http.StatusRequestTimeout, http.StatusTooManyRequests, statusClientClosed:
		return true
	}
	switch e.Code {
	case "OperationAborted", "RequestError", "RequestLimitExceeded", "RequestTimeout":
		return true
	}
	return strings.Contains(e.Code, "Throttl") || strings.HasPrefix(e.Code, "SlowDown")
}

func (s *s3) cause(err error, action, name string) string {
	if noKeys, ok := errors.AsType[*keysError](err); ok {
		return noKeys.Error()
	}
	if wrong, ok := errors.AsType[answerError](err); ok {
		return wrong.Error()
	}
	if refusal, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return s.refused(refusal, action, name) + s.quote(refusal.Message, name)
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if certificate, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Sprintf("its certificate is not accepted (%v): AWS_CA_BUNDLE names the file with a private CA",
			certificate.Err)
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return "the server does not speak TLS: check the port and the scheme of the endpoint"
	}
	return fmt.Sprintf("it is unreachable (%s): check the endpoint, the network and the server",
		s.keys.hide(err.Error()))
}

// quote passes on the message of the server, since one code has many causes. It leaves out the name of the object,
// because a node logs each new text of an error, and each try has another object.
func (s *s3) quote(message, name string) string {
	if name != "" {
		message = strings.ReplaceAll(message, s.prefix+name, s.prefix+"...")
	}
	// The keys are hidden before the text is cut, since half a key would not be found.
	message = cmdline.ClipTo(strings.Join(strings.Fields(s.keys.hide(message)), " "), messageMax)
	if message == "" {
		return ""
	}
	return "; the server says: " + message
}

// refused explains an answer of the server. The vendors have different codes for the same cause.
func (s *s3) refused(e minio.ErrorResponse, action, name string) string {
	switch e.Code {
	case "NoSuchBucket":
		return fmt.Sprintf("there is no bucket %s: create it, or correct its name or the endpoint %s", s.bucket, s.server)
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken", "Unauthorized":
		return fmt.Sprintf("the server refuses the keys from %s (%s): correct them, or the endpoint %s",
			s.keys.origin(), e.Code, s.server)
	case "RequestTimeTooSkewed":
		return "the server refuses the time of this machine: set its clock"
	case "AuthorizationHeaderMalformed", "InvalidRegion", "PermanentRedirect", "IllegalLocationConstraintException":
		if regionName.MatchString(e.Region) {
			return fmt.Sprintf("the bucket is in another region: write region=%s into the URL", e.Region)
		}
		return fmt.Sprintf("the server expects another region or endpoint (%s): correct them in the URL", e.Code)
	case coldCode:
		return fmt.Sprintf("the object %s is in a storage class that can't be read at once (%s): bring all objects back "+
			"into one that can, and remove the rule that moves them", name, e.Code)
	}
	switch {
	case e.Code == minio.NotImplemented && action == "ListBucket":
		return fmt.Sprintf("the server can't list in this way (%s): %s", e.Code, pagesAdvice)
	case e.StatusCode == http.StatusInsufficientStorage || strings.Contains(e.Code, "Quota") ||
		strings.Contains(e.Code, "StorageFull"):
		return fmt.Sprintf("it is full (%s): raise its quota or add storage, but delete no object of the archive", e.Code)
	case e.StatusCode < http.StatusInternalServerError && isBusy(e):
		return fmt.Sprintf("the server is too busy for %s (%s): if that lasts, check its limits and the connection",
			action, e.Code)
	case e.StatusCode == http.StatusForbidden && (action == "PutObject" || action == "DeleteObject"):
		return fmt.Sprintf("it is read-only for the keys from %s (%s): allow them s3:%s, unless another cause is named",
			s.keys.origin(), e.Code, action)
	case e.StatusCode == http.StatusForbidden:
		return fmt.Sprintf("the server refuses the keys from %s (%s): correct them, or allow them s3:%s, unless another "+
			"cause is named", s.keys.origin(), e.Code, action)
	case e.StatusCode >= http.StatusInternalServerError:
		return fmt.Sprintf("the server fails at %s (%s): see its log, it may be full or overloaded", action, e.Code)
	}
	return fmt.Sprintf("the server refuses %s (%s): check the endpoint and the options of the URL", action, e.Code)
}
