package sierradb.client;

import java.util.OptionalLong;

/**
 * The result of loading a stream.
 *
 * @param <S> the type of the state
 * @param state the state after all events
 * @param version the version for {@link Expected#version(OptionalLong)}; nothing if the stream never had an event
 */
public record Loaded<S>(S state, OptionalLong version) {
}
