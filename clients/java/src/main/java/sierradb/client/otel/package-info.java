/** Tracing by OpenTelemetry. A program that uses it adds the dependency {@code io.opentelemetry:opentelemetry-api}. */
package sierradb.client.otel;
