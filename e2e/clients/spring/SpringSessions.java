// Two Spring applications share an indexed session repository, each at its own proxy. A job is a session: the first application
// creates it, and the second logs its user in, which changes the session's id. ../programs.py describes the environment.

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.context.ApplicationListener;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Configuration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.data.redis.RedisIndexedSessionRepository;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisIndexedHttpSession;
import org.springframework.session.events.AbstractSessionEvent;

public class SpringSessions {
  private static final int WAIT_S = 30;
  private final Set<String> events = ConcurrentHashMap.newKeySet();
  private final RedisIndexedSessionRepository first = start("PRODUCER_URL");
  private final RedisIndexedSessionRepository second = start("WORKER_URL");

  @Configuration(proxyBeanMethods = false)
  @EnableRedisIndexedHttpSession
  static class Application {}

  private RedisIndexedSessionRepository start(String variable) {
    var context = new AnnotationConfigApplicationContext();
    context.registerBean(LettuceConnectionFactory.class,
        () -> new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(System.getenv(variable))));
    context.register(Application.class);
    context.addApplicationListener((ApplicationListener<?>) event -> {
      if (event instanceof AbstractSessionEvent about) {
        events.add(variable + " " + about.getClass().getSimpleName() + " " + about.getSessionId());
      }
    });
    context.refresh();
    return context.getBean(RedisIndexedSessionRepository.class);
  }

  private static void expect(String what, Object got, Object want) {
    if (!Objects.equals(got, want)) {
      throw new AssertionError(what + ": " + got + ", not " + want);
    }
  }

  private static void journal(String verb, int number) throws IOException {
    Files.writeString(Path.of(System.getenv("JOURNAL")), verb + " " + number + "\n", StandardOpenOption.APPEND);
  }

  private String create(int number, Duration lifetime) {
    var session = first.createSession();
    session.setAttribute("cart", number);
    session.setMaxInactiveInterval(lifetime);
    first.save(session);
    return session.getId();
  }

  private String logIn(int number, String id) {
    var session = second.findById(id);
    expect("the cart of session " + number, session.getAttribute("cart"), number);
    session.changeSessionId();
    session.setAttribute(FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME, "user" + number);
    second.save(session);
    expect("session " + number + " under its old id", first.findById(id), null);
    return session.getId();
  }

  private void checkIndexed(int number, String id) {
    var sessions = first.findByPrincipalName("user" + number);
    expect("the sessions of user " + number, sessions.keySet(), Set.of(id));
    Session session = sessions.get(id);
    expect("the cart of user " + number, session.getAttribute("cart"), number);
  }

  private void awaitEvent(String kind, String id) throws InterruptedException {
    Set<String> wanted = Set.of("PRODUCER_URL " + kind + " " + id, "WORKER_URL " + kind + " " + id);
    for (int i = 0; i < WAIT_S * 20 && !events.containsAll(wanted); i++) {
      Thread.sleep(50);
    }
    expect("both applications got a " + kind, events.containsAll(wanted), true);
  }

  /** A fail-over may lose events, so they are checked after the last one. */
  private void checkEvents(int number, String id) throws InterruptedException {
    String brief = create(0, Duration.ofSeconds(1));
    awaitEvent("SessionCreatedEvent", brief);
    second.deleteById(id);
    awaitEvent("SessionDeletedEvent", id);
    expect("the sessions after a logout", first.findByPrincipalName("user" + number).keySet(), Set.of());
    awaitEvent("SessionExpiredEvent", brief);
    expect("an expired session", second.findById(brief), null);
  }

  private void play() throws IOException, InterruptedException {
    Map<Integer, String> ids = new HashMap<>();
    for (Scanner input = new Scanner(System.in); input.hasNextInt();) {
      int number = input.nextInt();
      String id = create(number, Duration.ofHours(1));
      journal("sent", number);
      ids.put(number, logIn(number, id));
      journal("ran", number);
    }
    ids.forEach(this::checkIndexed);
    checkEvents(1, ids.get(1));
  }

  public static void main(String[] args) {
    int status = 0;
    try {
      new SpringSessions().play();
    } catch (Throwable e) {
      e.printStackTrace();
      status = 1;
    }
    Runtime.getRuntime().halt(status);  // Spring's threads would go on
  }
}
