/** A real server for tests, and an extension for JUnit that starts it. */
package sierradb.client.testing;
