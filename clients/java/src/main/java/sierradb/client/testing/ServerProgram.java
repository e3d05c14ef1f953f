package sierradb.client.testing;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.JarURLConnection;
import java.net.URL;
import java.net.URLConnection;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.jar.JarEntry;

/** Finds the program sierradb. */
final class ServerProgram {
    private ServerProgram() {
    }

    /** Returns the program that SIERRA_SERVER names, or that of the artifact sierradb-server, or one on the PATH. */
    static Path find(Map<String, String> environment) {
        if (System.getProperty("os.name").startsWith("Windows")) {
            throw new IllegalStateException("this fixture does not run on Windows: run the tests in WSL");
        }
        String named = environment.getOrDefault("SIERRA_SERVER", "");
        if (!named.isEmpty()) {
            return locate(named, environment).orElseThrow(() -> new IllegalStateException(
                    "SIERRA_SERVER is \"" + named + "\", which is no program: set it to the path of sierradb"));
        }
        String classifier = classifier(System.getProperty("os.name"), System.getProperty("os.arch"));
        URL resource = ServerProgram.class.getClassLoader().getResource("sierradb/server/" + classifier + "/sierradb");
        if (resource != null) {
            return extract(resource, environment);
        }
        return locate("sierradb", environment).orElseThrow(() -> new IllegalStateException(
                "found no SierraDB server: add the test dependency sierradb:sierradb-server with the classifier "
                        + classifier + ", set SIERRA_SERVER to the path of the program, or put sierradb on the PATH "
                        + "(see docs/guides/testing.md)"));
    }

    /** Returns the name of a platform, as os-maven-plugin spells it. */
    static String classifier(String os, String arch) {
        String processor = switch (arch) {
            case "amd64" -> "x86_64";
            case "aarch64" -> "aarch_64";
            default -> arch;
        };
        return (os.startsWith("Mac") ? "osx" : os.toLowerCase(Locale.ROOT)) + "-" + processor;
    }

    /** Returns the directory that the program of the artifact sierradb-server is copied to. */
    static Path cache(Map<String, String> environment) {
        return cache(environment, System.getProperty("user.home"));
    }

    static Path cache(Map<String, String> environment, String userHome) {
        String xdg = environment.getOrDefault("XDG_CACHE_HOME", "");
        if (!xdg.isEmpty()) {
            return Path.of(xdg, "sierradb");
        }
        // user.home is "?" for a user without an entry in /etc/passwd, as in many containers.
        String home = Path.of(userHome).isAbsolute() ? userHome : environment.getOrDefault("HOME", userHome);
        return Path.of(home, ".cache", "sierradb");
    }

    private static Optional<Path> locate(String program, Map<String, String> environment) {
        String folders = program.contains("/") ? "" : environment.getOrDefault("PATH", "");
        return Arrays.stream(folders.split(File.pathSeparator))
                .map(folder -> Path.of(folder).resolve(program).toAbsolutePath())
                .filter(file -> Files.isRegularFile(file) && Files.isExecutable(file)).findFirst();
    }

    /** Copies the program from its jar to the user's cache, where all test runs share it. */
    static synchronized Path extract(URL resource, Map<String, String> environment) {
        Path cache = cache(environment);
        try {
            URLConnection connection = resource.openConnection();
            if (!(connection instanceof JarURLConnection jar)) {
                throw new IllegalStateException(resource + " is in no jar: set SIERRA_SERVER to the program");
            }
            JarEntry entry = Objects.requireNonNull(jar.getJarEntry());
            Path program = cache.resolve("sierradb-%x-%x".formatted(entry.getSize(), entry.getCrc()));
            if (Files.isExecutable(program) && Files.size(program) == entry.getSize()) {
                return program;
            }
            // Another JVM may want the program at the same time, and must not see a part of it.
            Path part = Files.createTempFile(Files.createDirectories(cache), "sierradb-", ".part");
            try (InputStream in = jar.getInputStream()) {
                Files.copy(in, part, StandardCopyOption.REPLACE_EXISTING);
                Files.setPosixFilePermissions(part, PosixFilePermissions.fromString("rwxr-xr-x"));
                return Files.move(part, program, StandardCopyOption.ATOMIC_MOVE);
            } finally {
                Files.deleteIfExists(part);
            }
        } catch (IOException e) {
            throw new IllegalStateException("can't copy the SierraDB server to " + cache
                    + ": set XDG_CACHE_HOME to a writable directory", e);
        }
    }
}
