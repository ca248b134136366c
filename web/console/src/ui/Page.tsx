// The parts that pages are made of.
import { useEffect, type ReactNode } from "react";
import { hrefWith, useRoute } from "../route";

interface PageProps {
  title: string;
  parent?: [label: string, to: string];
  /** What follows the title, such as a badge. */
  status?: ReactNode;
  actions?: ReactNode;
  children: ReactNode;
}

export function Page({ title, parent, status, actions, children }: PageProps): ReactNode {
  useEffect(() => {
    document.title = `${title} · Weir`;
  }, [title]);
  return (
    <div className="page stack">
      <div className="page-head">
        <div className="page-title">
          {parent && (
            <a className="parent" href={parent[1]}>
              {parent[0]}
            </a>
          )}
          <h1 className="name" dir="auto" title={title}>
            {title}
          </h1>
          {status}
        </div>
        <div className="row">{actions}</div>
      </div>
      {children}
    </div>
  );
}

interface CardProps {
  title?: string;
  tools?: ReactNode;
  /** The content has a margin of its own, as a table or a graph does. */
  flush?: boolean;
  children: ReactNode;
}

export function Card({ title, tools, flush, children }: CardProps): ReactNode {
  return (
    <section className="card" aria-label={title}>
      {(title ?? tools) && (
        <div className="card-head">
          {title && (
            <h2 className="name" dir="auto" title={title}>
              {title}
            </h2>
          )}
          <div className="row">{tools}</div>
        </div>
      )}
      <div className={flush ? "flush" : "padded stack"}>{children}</div>
    </section>
  );
}

/** Names with their values. Entries that are false are left out. */
export function Facts({
  items,
  large,
}: {
  items: ([name: string, value: ReactNode] | false)[];
  large?: boolean;
}): ReactNode {
  return (
    <dl className={large ? "facts large" : "facts"}>
      {items.map(
        (item) =>
          item && (
            <div key={item[0]}>
              <dt>{item[0]}</dt>
              <dd>{item[1]}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

export interface Tab {
  id: string;
  label: string;
  content: ReactNode;
  count?: number;
  /** Its URL, if that is not the current one with the parameter tab. */
  to?: string;
}

/** Shows one of several views. The first is the default, and entries that are false are left out. */
export function Tabs({ tabs, current }: { tabs: (Tab | false)[]; current?: string }): ReactNode {
  const chosen = useRoute().query.get("tab");
  const offered = tabs.filter((tab) => tab !== false);
  const shown = offered.find(({ id }) => id === (current ?? chosen)) ?? offered[0];
  return (
    <>
      <nav className="tabs" aria-label="Views">
        {offered.map((tab) => (
          <a key={tab.id} href={tab.to ?? hrefWith({ tab: tab.id })} aria-current={tab === shown ? "page" : undefined}>
            {tab.label} {tab.count ? <span className="badge bad">{tab.count}</span> : null}
          </a>
        ))}
      </nav>
      {shown?.content}
    </>
  );
}
