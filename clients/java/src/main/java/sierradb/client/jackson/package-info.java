/** Codecs with Jackson 3. They need {@code tools.jackson.core:jackson-databind}, which the client does not bring. */
package sierradb.client.jackson;
